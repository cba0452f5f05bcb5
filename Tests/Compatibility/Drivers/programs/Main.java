import java.sql.*;

/** The scenario of all driver programs, with MariaDB's JDBC driver: prepared by itself, at the server, and in batches. */
class Main {
    public static void main(String[] a) throws Exception {
        for (String options : new String[] {"", "&useServerPrepStmts=true", "&useServerPrepStmts=true&useBulkStmts=true&allowMultiQueries=true&rewriteBatchedStatements=false"}) {
            String table = "jdbc_" + options.length();
            String url = "jdbc:mariadb://127.0.0.1:" + a[0] + "/" + a[3] + "?user=" + a[1] + "&password=" + a[2] + options;
            try (Connection db = DriverManager.getConnection(url)) {
                db.createStatement().execute("CREATE TABLE " + table + " (id INT AUTO_INCREMENT PRIMARY KEY, t VARCHAR(50) UNIQUE, b BLOB, n DECIMAL(10,2), f DOUBLE, d DATETIME(6))");
                PreparedStatement insert = db.prepareStatement("INSERT INTO " + table + " (t, b, n, f, d) VALUES (?, ?, ?, ?, ?)", Statement.RETURN_GENERATED_KEYS);
                for (int row = 0; row < 3; row++) {
                    insert.setString(1, row == 0 ? "é☃" : row == 1 ? null : "third");
                    insert.setBytes(2, row == 0 ? new byte[] {0, -1, 39} : null);
                    insert.setBigDecimal(3, row == 0 ? new java.math.BigDecimal("12.50") : null);
                    insert.setObject(4, row == 0 ? 0.1 : null);
                    insert.setTimestamp(5, row == 0 ? Timestamp.valueOf("2026-01-02 03:04:05.678901") : null);
                    if (row < 2) System.out.println("inserted " + insert.executeUpdate() + " " + key(insert)); else insert.addBatch();
                }
                insert.setString(1, "fourth");
                insert.addBatch();
                System.out.println("batch " + insert.executeBatch().length);
                PreparedStatement read = db.prepareStatement("SELECT id, t, HEX(b), n, f, d FROM " + table + " WHERE id >= ? ORDER BY id");
                read.setInt(1, 1);
                read.setFetchSize(2);
                try (ResultSet rows = read.executeQuery()) {
                    while (rows.next()) {
                        StringBuilder line = new StringBuilder();
                        for (int i = 1; i <= 6; i++) line.append(rows.getObject(i)).append('|');
                        System.out.println(line);
                    }
                }
                db.setAutoCommit(false);
                db.createStatement().executeUpdate("INSERT INTO " + table + " (t) VALUES ('gone')");
                db.rollback();
                db.createStatement().executeUpdate("INSERT INTO " + table + " (t) VALUES ('kept')");
                db.commit();
                db.setAutoCommit(true);
                ResultSet count = db.createStatement().executeQuery("SELECT COUNT(*) FROM " + table);
                count.next();
                System.out.println("rows " + count.getInt(1) + " " + db.getCatalog() + " " + db.isValid(1));
                try {
                    db.createStatement().executeUpdate("INSERT INTO " + table + " (t) VALUES ('kept')");
                } catch (SQLException error) {
                    System.out.println("error " + error.getErrorCode() + " " + error.getSQLState());
                }
                DatabaseMetaData about = db.getMetaData();
                ResultSet columns = about.getColumns(a[3], null, table, "%");
                while (columns.next()) System.out.println(columns.getString("COLUMN_NAME") + " " + columns.getString("TYPE_NAME"));
            }
        }
    }

    private static long key(Statement statement) throws SQLException {
        ResultSet keys = statement.getGeneratedKeys();
        return keys.next() ? keys.getLong(1) : 0;
    }
}
