package declared

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// placeholder matches the ways in which other tools name a variable. It leaves passwords such as pa$$word and $ecret alone.
var placeholder = regexp.MustCompile(strings.Join([]string{
	`\$\{[A-Za-z_][\w.-]*([:?+=][^}]*)?\}`,                                          // ${NAME} and ${NAME:-default}: Compose and Spring
	`(^|[:="'\s,./_-])\$([A-Z][A-Z\d_]+|[a-z]+(_[a-z\d]+)+)($|["'\s,./:-]|\$[A-Z])`, // $NAME: shells and envsubst
	`^\$\w*(?i:pass|password|passwd|pwd|secret|token)$`,                             // $password and $shopSecret
	`^(\$\{.+\}|\$\(.+\)|<%=.+%>)$`,                                                 // a whole expression of a shell or of ERB
	`\$\([A-Za-z_][\w ./-]+\)`,                                                      // $(NAME): Kubernetes and make
	`\{\{-? *[.$]?[A-Za-z_][^{}]*\}\}`,                                              // {{ name }}: Helm, Ansible and GitHub Actions
	`^(%[A-Z][A-Z\d_]+%|\$[Ee]nv:\w+)$`,                                             // Windows
	`^\{ *(env|file) *:.*\}$`,                                                       // this file's own form, but in quotes
}, "|"))

// providerReference matches ${provider:key}, which Apache Kafka resolves in the value of a setting.
var providerReference = regexp.MustCompile(`\$\{[a-z][\w.-]*:[^-?+=}][^}]*\}`)

// checkLiteral reports a scalar that its author expects a tool to replace. The scalar would otherwise become a password
// or a name as it stands. The tag !!str turns the check off. Errors do not quote the text, which may be a real password.
func (w *walker) checkLiteral(n *yaml.Node, text string) {
	const remedy = "for a password or a setting, write {env: NAME} or {file: PATH} without quotes"
	switch tag := n.ShortTag(); {
	case tag == "!!str" && n.Style&yaml.TaggedStyle != 0:
	case tag == "!!binary" || !strings.HasPrefix(tag, "!!"):
		w.failf(n, "this YAML tag is not supported: %s; if the ! is part of the text, put the text in quotes", remedy)
	case placeholder.MatchString(text):
		w.failf(n, "this value looks like a variable, and variables are not expanded: %s; if you mean the text itself, put !!str before it", remedy)
	}
}

// markLiterals tags the scalars at and below n that checkLiteral would refuse.
func markLiterals(n *yaml.Node) {
	if placeholder.MatchString(n.Value) {
		n.Tag, n.Style = "!!str", n.Style|yaml.TaggedStyle
	}
	for _, child := range n.Content {
		markLiterals(child)
	}
}
