-- A web request of ten queries by primary key.
sysbench.cmdline.options = {reconnect = {"connect for each request", false}, rows = {"the size of sbtest1", 10000}}

function event()
    if not connection then
        connection = sysbench.sql.driver():connect()
        connection:query("SET NAMES utf8mb4")
    end
    for _ = 1, 10 do connection:query("SELECT c FROM sbtest1 WHERE id = " .. sysbench.rand.uniform(1, sysbench.opt.rows)) end
    if sysbench.opt.reconnect then
        connection:disconnect()
        connection = nil
    end
end
