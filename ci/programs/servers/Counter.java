import com.sun.net.httpserver.HttpServer;
import java.io.*;
import java.net.*;

/** The counter of counter.py, in Java. */
public class Counter {
    public static void main(String[] words) throws Exception {
        // A repeated request would add twice.
        System.setProperty("sun.net.http.retryPost", "false");
        for (; words.length > 0; Thread.sleep(100)) {
            try {
                ask(URI.create(words[0]).toURL());
            } catch (IOException error) {
                System.out.println("{\"type\":\"info\",\"f\":\"add\",\"value\":1}");
            }
        }

        var tally = new FileOutputStream("tally", true);
        var server = HttpServer.create(new InetSocketAddress(7000), 0);
        server.createContext("/", exchange -> {
            tally.write('|');
            tally.getFD().sync();
            exchange.sendResponseHeaders(200, 8);
            try (var body = new DataOutputStream(exchange.getResponseBody())) {
                body.writeLong(tally.getChannel().size());
            }
        });
        server.start();
    }

    static void ask(URL url) throws IOException {
        System.out.println("{\"type\":\"invoke\",\"f\":\"add\",\"value\":1}");
        var request = (HttpURLConnection) url.openConnection();
        request.setRequestMethod("POST");
        request.setConnectTimeout(2000);
        request.setReadTimeout(2000);
        try (var body = new DataInputStream(request.getInputStream())) {
            System.out.println("{\"type\":\"ok\",\"f\":\"add\",\"value\":" + body.readLong() + "}");
        }
    }
}
