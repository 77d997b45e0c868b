import java.net.URI;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.OffsetDateTime;
import java.util.StringJoiner;

/** pgJDBC on the table that run.sh creates. */
public class Jdbc {
  static void expect(String name, ResultSet rows, String column, String wanted) throws SQLException {
    var seen = new StringJoiner(" ");
    while (rows.next()) seen.add(rows.getString(column));
    if (!seen.toString().equals(wanted)) throw new AssertionError(name + ": " + seen);
    System.out.println("ok pgJDBC: " + name);
  }

  public static void main(String[] arguments) throws Exception {
    var url = new URI(arguments[0]);
    var account = url.getUserInfo().split(":");
    var address = "jdbc:postgresql://%s:%d%s?prepareThreshold=1".formatted(url.getHost(), url.getPort(), url.getPath());
    try (var connection = DriverManager.getConnection(address, account[0], account[1])) {
      var catalog = connection.getMetaData();
      expect("tables", catalog.getTables(null, "public", "%", null), "TABLE_NAME", "sales");
      expect("columns", catalog.getColumns(null, "public", "sales", "%"), "TYPE_NAME", "int4 text numeric timestamptz _int8");

      connection.setAutoCommit(false);
      var query = connection.prepareStatement("select * from public.sales where sold <= ? and shop = ? order by id");
      query.setFetchSize(2);
      query.setObject(1, OffsetDateTime.parse("2026-01-06T02:00:00.000001+02:00"));
      query.setString(2, "south");
      expect("text", query.executeQuery(), "price", "0.25 0.75 1.25");
      // A statement that the server has prepared gets binary results.
      expect("binary", query.executeQuery(), "price", "0.25 0.75 1.25");
      connection.commit();
    }
  }
}
