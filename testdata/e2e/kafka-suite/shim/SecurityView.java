package shim;

import java.io.IOException;
import java.lang.reflect.Method;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.CreateAclsResponse;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.token.delegation.TokenInformation;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import scala.Option;

/** A node's authorizer, and its caches of delegation tokens and SCRAM credentials. */
record SecurityView(Node node) implements View {
  static Option<Plugin<Authorizer>> authorizer(Node node) {
    if (node.config.getString("authorizer.class.name").isEmpty()) {
      return Option.empty();
    }
    return Option.apply(Plugin.wrapInstance(View.proxy(Authorizer.class, new SecurityView(node)), null, "authorizer"));
  }

  /** Returns a copy of the credentials. Tests keep it while they wait for a new user, so it waits for the controller's changes first. */
  static CredentialProvider credentials(Node node) throws IOException, InterruptedException {
    Nodes.awaitMetadata();
    var provider = new CredentialProvider(ScramMechanism.mechanismNames(), null);
    for (var mechanism : node.metadata.image().scram().mechanisms().entrySet()) {
      mechanism.getValue().forEach((user, data) -> provider.updateCredential(mechanism.getKey(), user, data.toCredential()));
    }
    return provider;
  }

  @Override
  public Object answer(Method method, Object[] args) throws IOException {
    return switch (method.getName()) {
      case "tokens" -> tokens().toList();
      case "token" -> tokens().filter(token -> token.tokenId().equals(args[0])).findFirst().orElse(null);
      case "acls" -> acls((AclBindingFilter) args[0]);
      case "createAcls" -> createAcls((List<?>) args[1]).map(CompletableFuture::completedFuture).toList();
      case "deleteAcls" -> deleteAcls((List<?>) args[1]).map(CompletableFuture::completedFuture).toList();
      default -> throw View.unknown(method);
    };
  }

  private Stream<TokenInformation> tokens() throws IOException {
    return node.metadata.image().delegationTokens().tokens().values().stream().map(token -> token.tokenInformation());
  }

  private List<AclBinding> acls(AclBindingFilter filter) throws IOException {
    return node.metadata.image().acls().acls().values().stream().map(acl -> acl.toBinding()).filter(filter::matches).toList();
  }

  private static Stream<AclCreateResult> createAcls(List<?> bindings) throws IOException {
    var creations = bindings.stream().map(binding -> CreateAclsRequest.aclCreation((AclBinding) binding)).toList();
    var response = (CreateAclsResponse) askController(new CreateAclsRequest.Builder(new CreateAclsRequestData().setCreations(creations)));
    return response.results().stream().map(result -> new AclCreateResult(Errors.forCode(result.errorCode()).exception()));
  }

  private static Stream<AclDeleteResult> deleteAcls(List<?> filters) throws IOException {
    var deletions = filters.stream().map(filter -> DeleteAclsRequest.deleteAclsFilter((AclBindingFilter) filter)).toList();
    var response = (DeleteAclsResponse) askController(new DeleteAclsRequest.Builder(new DeleteAclsRequestData().setFilters(deletions)));
    return response.filterResults().stream().map(result -> {
      if (result.errorCode() != 0) {
        return new AclDeleteResult(Errors.forCode(result.errorCode()).exception());
      }
      var deleted = result.matchingAcls().stream().map(DeleteAclsResponse::aclBinding);
      return new AclDeleteResult(deleted.map(AclDeleteResult.AclBindingDeleteResult::new).toList());
    });
  }

  private static AbstractResponse askController(AbstractRequest.Builder<?> request) throws IOException {
    Settings controller = Nodes.controllers().findFirst().orElseThrow().settings;
    try (var socket = controller.logins.connectAsNode(controller.controllerPort())) {
      return Wire.ask(socket, request.build());
    }
  }
}
