package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seedlog/cmd/internal/harness/testca"
	"seedlog/cmd/internal/testsize"
	"seedlog/node/config"
)

// mountSecret replaces the files below dir/..data at once, as Kubernetes updates a mounted Secret.
func mountSecret(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	version, next := t.TempDir(), filepath.Join(dir, "..data_tmp")
	for name, text := range files {
		write(t, filepath.Join(version, name), text)
	}
	if err := errors.Join(os.Symlink(version, next), os.Rename(next, filepath.Join(dir, "..data"))); err != nil {
		t.Fatal(err)
	}
}

func TestMirrorCredentialsRotateWithoutARestart(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	source, dir := startSecured(t, "connections.max.reauth.ms=2000"), t.TempDir() // so that the mirror keeps reconnecting
	admin := source.login("admin", "s3cret,1")
	source.expect(admin, "user set mirror", "s3cret-1", 0, "Set")
	source.expect(admin, "produce orders", "0\n", 0, "")

	to, file := shell{t, fmt.Sprintf("127.0.0.1:%d", freePorts(t, 1))}, filepath.Join(dir, "server.properties")
	own := "log.dirs=" + filepath.Join(dir, "data") + "\nlisteners=PLAINTEXT://" + to.addr +
		"\nconfig.providers=file\nconfig.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider"
	settings := func(password string) string {
		return strings.Join([]string{own, "bootstrap.servers=" + source.Addr, "metadata.max.age.ms=200", "security.protocol=SASL_SSL",
			"ssl.truststore.location=" + dir + "/..data/ca.pem", "sasl.mechanism=SCRAM-SHA-512",
			`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="mirror" password="` + password + `";`,
		}, "\nmirror.source.old.")
	}
	mountSecret(t, dir, map[string]string{"ca.pem": source.ca.TrustStore(), "login": "password=s3cret-2"})
	mustRunSeedlog(t, "storage", "format", "--config", write(t, file, settings("s3cret-1")))
	node := startNode(t, file, "-v")
	eventually(t, "the broker serves", func() bool { return strings.Contains(node.Output(), "serving") })
	to.expect(0, "", "mirror create orders --source old", "")
	records := 1
	awaitCopy := func() {
		t.Helper()
		source.expect(admin, "produce orders", "x\n", 0, "")
		records++
		to.awaitMirrors("--partitions", fmt.Sprintf("copying 0 %d %[1]d", records))
	}
	awaitCopy()

	source.expect(admin, "user set mirror", "s3cret-2", 0, "Set")
	to.awaitMirrors("", "1 denied")
	valid := settings("${file:" + dir + "/..data/login:password}")
	write(t, file, valid)
	awaitCopy()

	write(t, file, strings.TrimSuffix(settings("s3cret-3"), `";`))
	to.awaitMirrors("", "Problem: broker 1 cannot follow the credentials of source old: sasl.jaas.config")
	write(t, file, "")
	to.awaitMirrors("", "Problem: broker 1 cannot follow the credentials of source old: the properties file no longer defines")
	awaitCopy()

	// The new password must not apply while the trust store beside it is damaged.
	next := testca.New()
	write(t, file, valid)
	mountSecret(t, dir, map[string]string{"ca.pem": next.TrustStore()[:200], "login": "password=s3cret-3"})
	to.awaitMirrors("", "credentials of source old: ssl.truststore.location")
	awaitCopy()

	source.expect(admin, "user set mirror", "s3cret-3", 0, "Set")
	source.file("server.pem", next.KeyStore("broker", "127.0.0.1"))
	source.file("ca.pem", next.TrustStore())
	to.awaitMirrors("", "unknown authority")
	mountSecret(t, dir, map[string]string{"ca.pem": next.TrustStore(), "login": "password=s3cret-3"})
	awaitCopy()
	to.awaitMirrors("--format json", `"problems": []`)

	to.expect(0, "", "mirror promote orders --force", "Promoted")
	write(t, file, own)
	to.awaitMirrors("", "Notice: broker 1 cannot follow the credentials")
	if log := node.Output(); strings.Contains(log, "s3cret") || strings.Count(log, "mirror-credentials-reloaded") != 2 {
		t.Errorf("the log must have two reloads and no password:\n%s", log)
	}
}

// Open connections keep their principal, so the mirror must replace them when the source withdraws its permissions.
func TestAMirrorFollowsARotationToAnotherUser(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	source, dir := startSecured(t, "authorizer.class.name="+config.StandardAuthorizer, "super.users=User:admin"), t.TempDir()
	admin := source.login("admin", "s3cret,1")
	for _, user := range []string{"first", "second"} {
		source.expect(admin, "user set "+user, "s3cret", 0, "Set")
		source.expect(admin, "acl add --operation all -t orders --allow-principal User:"+user, "", 0, "")
	}
	source.expect(admin, "produce orders", "0\n", 0, "")

	to, file := shell{t, fmt.Sprintf("127.0.0.1:%d", freePorts(t, 1))}, filepath.Join(dir, "server.properties")
	loginAs := func(user string) string {
		return write(t, file, strings.Join([]string{"log.dirs=" + filepath.Join(dir, "data") + "\nlisteners=PLAINTEXT://" + to.addr,
			"bootstrap.servers=" + source.Addr, "metadata.max.age.ms=200", "security.protocol=SASL_SSL",
			"ssl.truststore.location=" + filepath.Join(source.dir, "ca.pem"), "sasl.mechanism=SCRAM-SHA-512",
			`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="` + user + `" password="s3cret";`,
		}, "\nmirror.source.old."))
	}
	mustRunSeedlog(t, "storage", "format", "--config", loginAs("first"))
	node := startNode(t, file, "-v")
	eventually(t, "the broker serves", func() bool { return strings.Contains(node.Output(), "serving") })
	to.expect(0, "", "mirror create orders --source old", "")
	to.awaitMirrors("--partitions", "copying 0 1 1")

	loginAs("second")
	source.expect(admin, "acl remove --operation all -t orders --allow-principal User:first", "", 0, "")
	source.expect(admin, "produce orders", "1\n", 0, "")
	to.awaitMirrors("--partitions", "copying 0 2 2")
}
