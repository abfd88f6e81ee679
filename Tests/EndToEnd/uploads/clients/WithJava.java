import java.io.ByteArrayOutputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;

public class WithJava {
    static final HttpClient CLIENT = HttpClient.newHttpClient();

    static void send(String url, HttpRequest.Builder request) throws Exception {
        var response = CLIENT.send(request.uri(URI.create(url)).build(), BodyHandlers.ofString());
        System.out.println(response.body() + "\n" + response.statusCode());
    }

    public static void main(String[] args) throws Exception {
        var form = new ByteArrayOutputStream();
        for (var file : Files.list(Path.of("source")).sorted().toList()) {
            var head = "--java-form\r\nContent-Disposition: form-data; name=\"file\"; filename=\"%s\"\r\n\r\n";
            form.write(head.formatted(file.getFileName()).getBytes());
            form.write(Files.readAllBytes(file));
            form.write("\r\n".getBytes());
        }
        form.write("--java-form--\r\n".getBytes());
        send(args[0] + "/", HttpRequest.newBuilder()
            .header("Content-Type", "multipart/form-data; boundary=java-form")
            .POST(BodyPublishers.ofByteArray(form.toByteArray())));
        send(args[0] + "/large.bin", HttpRequest.newBuilder().PUT(BodyPublishers.ofFile(Path.of("large.bin"))));
        send(args[0] + "/?format=tar", HttpRequest.newBuilder().PUT(BodyPublishers.ofFile(Path.of("broken.tar"))));
    }
}
