# The scenario of all driver programs, with Ruby's mysql2.
require 'mysql2'
port, user, password, database = ARGV
db = Mysql2::Client.new(host: '127.0.0.1', port: port.to_i, username: user, password: password, database: database, encoding: 'utf8mb4')
db.query('CREATE TABLE mysql2 (id INT AUTO_INCREMENT PRIMARY KEY, t VARCHAR(50) UNIQUE, b BLOB, n DECIMAL(10,2), f DOUBLE, d DATETIME(6))')
insert = db.prepare('INSERT INTO mysql2 (t, b, n, f, d) VALUES (?, ?, ?, ?, ?)')
[['é☃', "\x00\xFF'".b, 12.5, 0.1, Time.utc(2026, 1, 2, 3, 4, 5.5)], [nil, nil, nil, nil, nil]].each do |row|
  insert.execute(*row)
  puts "inserted #{insert.last_id} #{insert.affected_rows}"
end
db.prepare('SELECT id, t, HEX(b) AS b, n, f, d FROM mysql2 WHERE id >= ? ORDER BY id').execute(1).each { |row| puts row.values.map(&:inspect).join('|') }
db.query('SELECT id, t, n, f FROM mysql2 ORDER BY id').each { |row| puts row.values.map(&:inspect).join('|') }
db.query('BEGIN'); db.query("INSERT INTO mysql2 (t) VALUES ('gone')"); db.query('ROLLBACK')
db.query('BEGIN'); db.query("INSERT INTO mysql2 (t) VALUES ('kept')"); db.query('COMMIT')
puts "rows #{db.query('SELECT COUNT(*) AS c FROM mysql2').first['c']}"
begin
  db.query("INSERT INTO mysql2 (t) VALUES ('kept')")
rescue Mysql2::Error => e
  puts "error #{e.error_number} #{e.sql_state}"
end
