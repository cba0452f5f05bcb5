// The scenario of all driver programs, with Node's mysql.
const mysql = require('mysql');
const [, , port, user, password, database] = process.argv;
const db = mysql.createConnection({ host: '127.0.0.1', port: +port, user, password, database, dateStrings: true, multipleStatements: true });
const run = (sql, values) => new Promise((done, failed) => db.query(sql, values, (error, rows) => (error ? failed(error) : done(rows))));
(async () => {
    await run('CREATE TABLE node (id INT AUTO_INCREMENT PRIMARY KEY, t VARCHAR(50) UNIQUE, b BLOB, n DECIMAL(10,2), f DOUBLE, d DATETIME(6))');
    for (const row of [['é☃', Buffer.from([0, 255, 39]), '12.50', 0.1, '2026-01-02 03:04:05.678901'], [null, null, null, null, null]]) {
        const result = await run('INSERT INTO node (t, b, n, f, d) VALUES (?)', [row]);
        console.log('inserted', result.insertId, result.affectedRows);
    }
    for (const row of await run('SELECT id, t, HEX(b) AS b, n, f, d FROM node WHERE id >= ? ORDER BY id', [1])) console.log(JSON.stringify(Object.values(row)));
    await run("BEGIN; INSERT INTO node (t) VALUES ('gone'); ROLLBACK");
    await run("BEGIN; INSERT INTO node (t) VALUES ('kept'); COMMIT");
    console.log('rows', (await run('SELECT COUNT(*) AS c FROM node'))[0].c);
    await run("INSERT INTO node (t) VALUES ('kept')").catch((error) => console.log('error', error.errno, error.sqlState));
    db.changeUser({ database }, (error) => db.end(() => console.log('ended', error)));
})();
