// A PoolCluster knows all nodes, and leaves out those that don't answer.
const [ports, user, password, database] = process.argv.slice(2)
const nodes = require('mysql').createPoolCluster({ removeNodeErrorCount: 1, restoreNodeTimeout: 1000, defaultSelector: 'ORDER' })
for (const port of ports.split(',')) nodes.add(port, { host: '127.0.0.1', port, user, password, database })
const ask = (on, method, ...more) => new Promise((done, failed) => on[method](...more, (error, result) => (error ? failed(error) : done(result))))
async function main() {
    const errors = new Set()
    for (let value = 1; value <= 300; ) {
        let connection
        try {
            connection = await ask(nodes, 'getConnection')
            await ask(connection, 'beginTransaction')
            await ask(connection, 'query', 'INSERT INTO f VALUES (?)', [value])
            await ask(connection, 'commit')
            connection.release()
            console.log(value++)
        } catch (error) {
            errors.add(error.errno || error.code)
            // It was committed, though nobody could say so.
            if (error.errno === 1062) value++
            if (connection) connection.destroy()
        }
    }
    console.log('errors', [...errors].sort())
    nodes.end()
}
main()
