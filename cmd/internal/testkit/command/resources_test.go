package command

import "testing"

func TestWhatRunsOfACommandWouldShare(t *testing.T) {
	const broker = "p7\ng7\nfcwd\na \ntDIR\nn/src\nf3\nau\ntIPv4\nPTCP\nn127.0.0.1:50000->127.0.0.1:9092\n"
	for lsof, want := range map[string]string{
		"":     "does not show what it has open",
		broker: "",
		broker + "f4\nau\ntIPv6\nPTCP\nn*:8080\n":                  "listens on port 8080",
		broker + "f4\nau\ntIPv6\nPTCP\nn[::1]:50001->[::1]:5432\n": "has a connection to port 5432",
		broker + "f4\nau\ntREG\nn/scratch2/a b.db\n":               `writes to "/scratch2/a b.db"`,
		broker + "f4\nau\ntREG\nn/scratch/a.db\n":                  "",
		broker + "f4\nar\ntREG\nn/src/app.jar\n":                   "",
		broker + "f1\naw\ntREG\nn/ci.log\n":                        "",
	} {
		if got := parseLsof(lsof).shared([]string{"127.0.0.1:9092"}, "/scratch", []string{"/ci.log"}); got != want {
			t.Errorf("%q: %q, want %q", lsof, got, want)
		}
	}
}

func TestAHealthPortIsNoState(t *testing.T) {
	r := resources{sockets: []socket{{8080, 0}, {8080, 40000}, {50000, 5432}}}.withoutServers()
	if len(r.sockets) != 1 || r.sockets[0].remote != 5432 {
		t.Errorf("the sockets are %v, want only that of the database", r.sockets)
	}
}
