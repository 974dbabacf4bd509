package main

import (
	"path/filepath"
	"strings"
	"testing"
)

// archivedRegistry runs `seedlog schema` against a registry on the archived topic _schemas.
type archivedRegistry struct {
	t   *testing.T
	url string
}

func startArchivedRegistry(t *testing.T, d *devCluster) archivedRegistry {
	return archivedRegistry{t, startServing(t, d.shell().args("registry --listen 127.0.0.1:0"), "schema.registry.url=")[0]}
}

func (r archivedRegistry) expect(code int, command, want string) {
	r.t.Helper()
	expectSchemaCommand(r.t, code, want, "", strings.Fields("schema "+command+" --schema-registry "+r.url)...)
}

func (r archivedRegistry) file(name, text string) string {
	return write(r.t, filepath.Join(r.t.TempDir(), name), text)
}

// sale returns the arguments for a version of the subject sales-value, which has the given fields after its first.
func (r archivedRegistry) sale(fields string) string {
	file := r.file("sale.avsc", `{"type":"record","name":"Sale","fields":[{"name":"price","type":"Money"}`+fields+`]}`)
	return "sales-value --reference Money=money@1 " + file
}

const saleNote = `,{"name":"note","type":"string","default":"none"}`

func (r archivedRegistry) write(s shell) {
	money := r.file("money.avsc", `{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]}`)
	s.expect(0, "schemas: [{subject: money, compatibility: full, file: "+money+"}]", "apply -f - --schema-registry "+r.url, "")
	r.expect(0, "register "+r.sale(""), "ID 2")
	r.expect(0, "register "+r.sale(saleNote), "ID 3")
	r.expect(0, "register click "+r.file("click.proto", `syntax = "proto3"; message Click { string page = 1; }`), "ID 4")
	r.expect(0, "register tag "+r.file("tag.json", `{"type":"string","maxLength":7}`), "ID 5")
	s.expect(0, `{"price":{"cents":250}}`, "produce sales --schema-registry "+r.url, "")
}

func (r archivedRegistry) checkAndExtend(s shell, restored bool) {
	r.expect(0, "list", "click\nmoney\nsales-value\ntag\n")
	r.expect(0, "get --id 4", "string page = 1")
	r.expect(0, "get --id 5", "maxLength")
	s.prints("consume sales -o start -e --schema-registry "+r.url, `{"price":{"cents":250},"note":"none"}`+"\n")
	r.expect(3, "check money "+r.file("money.avsc", `{"type":"record","name":"Money","fields":[]}`), "cents") // the default level would accept it
	r.expect(0, "register "+r.sale(""), "version 1 of sales-value, with the ID 2")
	r.expect(0, "register "+r.sale(saleNote+`,{"name":"n","type":"int","default":1}`), "version 3 of sales-value")
	if restored { // the old cluster may have given out the next ID after its last backup
		r.expect(1, "get --id 6", "not found")
	} else {
		r.expect(0, "get --id 6", `"name":"n"`)
	}
}
