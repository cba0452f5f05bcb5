-- One of sysbench's workloads, which connects anew after an error as applications do: Debian's sysbench crashes when it does that by itself.
require(os.getenv("WORKLOAD"))
local work = event

function event()
   while not pcall(work) do
      repeat
         pcall(con.disconnect, con)
         os.execute("sleep 0.05")
      until pcall(thread_init)
   end
end
