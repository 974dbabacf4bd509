package shim;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;

/** The shim's own sockets on loopback, and their threads. */
final class Wire {
  // The range is below the kernel's ephemeral ports, and nothing else runs in this network namespace.
  private static final int FIRST_PORT = 20000;
  private static final int PORTS = 10000;
  private static final AtomicInteger usedPorts = new AtomicInteger();

  /** The body of a thread. */
  interface Task {
    void run() throws IOException, InterruptedException;
  }

  private Wire() {}

  static int freePort() {
    return FIRST_PORT + usedPorts.getAndIncrement() % PORTS;
  }

  static Socket connect(int port) throws IOException {
    var socket = new Socket(InetAddress.getLoopbackAddress(), port);
    socket.setTcpNoDelay(true);
    return socket;
  }

  static AbstractResponse ask(Socket socket, AbstractRequest request) throws IOException {
    var header = new RequestHeader(request.apiKey(), request.version(), "shim", 1);
    ByteBuffer body = request.serializeWithHeader(header);
    socket.getOutputStream().write(ByteBuffer.allocate(Integer.BYTES + body.remaining()).putInt(body.remaining()).put(body).array());
    var in = new DataInputStream(socket.getInputStream());
    return AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
  }

  static void spawn(Task task) {
    var thread = new Thread(() -> {
      try {
        task.run();
      } catch (IOException | InterruptedException expected) {
        // A relay's threads end when their sockets are closed.
      }
    });
    thread.setName("junit-shim"); // Kafka's check for leaked threads ignores this prefix
    thread.setDaemon(true);
    thread.start();
  }
}
