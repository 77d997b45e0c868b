import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FsShell;
import org.apache.hadoop.util.ToolRunner;

/** Runs `hadoop fs` commands in one JVM. Each argument is a command, with tabs between its words. */
public class Shell {
  public static void main(String[] commands) throws Exception {
    System.setErr(System.out);
    Configuration configuration = new Configuration();
    for (String command : commands) {
      int code = ToolRunner.run(configuration, new FsShell(), command.split("\t"));
      System.out.println("[exit " + code + "]");
    }
  }
}
