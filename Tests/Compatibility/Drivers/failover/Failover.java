import java.sql.*;
import java.util.*;
import java.util.stream.*;

/** The driver itself knows all nodes, and takes the first that answers. */
public class Failover {
    public static void main(String[] arguments) throws Exception {
        String nodes = Arrays.stream(arguments[0].split(",")).map(port -> "127.0.0.1:" + port).collect(Collectors.joining(","));
        String url = "jdbc:mariadb:sequential://" + nodes + "/" + arguments[3] + "?user=" + arguments[1] + "&password=" + arguments[2];
        Connection connection = null;
        Set<Integer> errors = new TreeSet<>();
        for (int value = 1; value <= 300; ) {
            try {
                if (connection == null) {
                    connection = DriverManager.getConnection(url);
                    connection.setAutoCommit(false);
                }
                try (PreparedStatement insert = connection.prepareStatement("INSERT INTO f VALUES (?)")) {
                    insert.setInt(1, value);
                    insert.executeUpdate();
                }
                connection.commit();
                System.out.println(value++);
            } catch (SQLException error) {
                errors.add(error.getErrorCode());
                // It was committed, though nobody could say so.
                if (error.getErrorCode() == 1062) value++;
                try {
                    connection.rollback();
                } catch (Exception gone) {
                    connection = null;
                }
            }
        }
        System.out.println("errors " + errors);
    }
}
