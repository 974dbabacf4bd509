package declared

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPlaceholdersAreRefused(t *testing.T) {
	t.Setenv("SHOP", "set")
	for _, field := range []string{
		"users:\n- name: u\n  password: ", "users:\n- password: p\n  name: ", "settings:\n  a: b\n  ssl.key.password: ", "settings:\n  a:\n  - ",
		"quotas:\n- producer_byte_rate: 1\n  user: ",
	} {
		for _, value := range []string{
			"${SHOP}", `"${SHOP:-x}"`, "${SHOP:x}", "a-${SHOP}-b", "$SHOP", "User:$SHOP", "$SHOP_KEY", "$shop_password", "$(SHOP)", `"{{ .Values.SHOP }}"`,
			"${{ secrets.SHOP }}", `"%SHOP%"`, "$env:SHOP", `"{env: SHOP}"`, "!env SHOP", "!!binary SHOP",
			"a-$SHOP", "orders.$SHOP", "$SHOP$ENV", "$SHOP/key", "$password", "${1}", "${SHOP#x}", "$(cat SHOP | head)", "<%= SHOP %>",
		} {
			_, err := parse(strings.NewReader(field+value), "f", ".")
			if err == nil || !strings.HasPrefix(err.Error(), "f:3: this ") || strings.Contains(err.Error(), "SHOP") {
				t.Errorf("%q: got %v", field+value, err)
			}
		}
	}
}

func TestTextWithADollarSignStaysText(t *testing.T) {
	t.Setenv("PASSWORD", "${X}")
	for value, want := range map[string]string{"pa$$WORD": "pa$$WORD", "$ecret": "$ecret", "a${": "a${", "!!str ${X}": "${X}", "{env: PASSWORD}": "${X}"} {
		if got := mustParse(t, "users:\n- name: u\n  password: "+value).Users[0].Password; got != want {
			t.Errorf("%s gives the password %s", value, got)
		}
	}
	const reference = "${file:/etc/kafka/secrets:key}"
	if got := *mustParse(t, "settings:\n  ssl.key.password: "+reference).Settings[0].Value; got != reference {
		t.Errorf("a reference to a config provider becomes %s", got)
	}
}

func TestAPasswordThatOnlyResemblesAVariableIsUsedWithAWarning(t *testing.T) {
	passwords := []string{"$uperSecret", "$ECRET", "$ECRET123", "$trongPassword", "$uper_man", "%TOPSECRET%", "x.$AB/9", "a$(bc)d", "pa{{ss}}word"}
	for _, password := range passwords {
		f := mustParse(t, "users:\n- name: u\n  password: '"+password+"'")
		warnings := fmt.Sprint(f.Warnings)
		if f.Users[0].Password != password || !strings.Contains(warnings, "f:3: this value is used as it stands") || strings.Contains(warnings, password) {
			t.Errorf("%s gives %+v", password, f)
		}
	}
}

func TestTheFirstOfTwoMergeKeysAppliesWithAWarning(t *testing.T) {
	f := mustParse(t, "settings:\n  <<: {a: 1}\n  <<: {a: 2}")
	if *f.Settings[0].Value != "1" || !strings.Contains(fmt.Sprint(f.Warnings), "f:3: a is given by two <<") {
		t.Errorf("got %+v", f)
	}
}

func TestAPlaceholderNeitherStopsAClusterWithDataNorBecomesItsSecret(t *testing.T) {
	for _, value := range []string{"${SHOP}", "$SHOP_KEY", "$(SHOP)", `"{{ SHOP }}"`, "!vault SHOP", "!!binary SHOP"} {
		path := filepath.Join(t.TempDir(), "f")
		text := strings.ReplaceAll(`
users:
- name: doubtful
  password: @
- {name: kept, password: $uperSecret}
settings:
  ssl.key.password: @
  log.retention.ms: 5
acls:
- principal: User:kept
  resource: group
  name: @
  deny: true
  operations: [read]
---
users: [{name: doubtful}]`, "@", value)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		f, err := ReadFilesAtStart([]string{path}, true)
		if err != nil {
			t.Fatalf("%s: %v", value, err)
		}
		got := fmt.Sprintln(len(f.Users), f.Users[0].Password, len(f.Settings), f.Settings[0].Name, len(f.ACLs))
		if got != "1 $uperSecret 1 log.retention.ms 1\n" {
			t.Errorf("%s gives %+v", value, f)
		}
		warnings := fmt.Sprint(f.Warnings)
		if !strings.Contains(warnings, "f:4: user doubtful is neither") || !strings.Contains(warnings, "f:7: ssl.key.password is left") {
			t.Errorf("%s gives the warnings %s", value, warnings)
		}
	}
}

func TestEachUserThatIsLeftOutIsNamed(t *testing.T) {
	const users = 3 * errorsMax
	text := "users:\n"
	for i := range users {
		text += fmt.Sprintf("- {name: u%d, password: '${SHOP}'}\n", i)
	}
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	f, err := ReadFilesAtStart([]string{path}, true)
	if err != nil {
		t.Fatal(err)
	}
	if named := strings.Count(fmt.Sprint(f.Warnings), "is neither created nor changed"); named != users {
		t.Errorf("the warnings name %d of %d users", named, users)
	}
}

func TestAClusterWithDataStartsWithTheLastOfContradictingFiles(t *testing.T) {
	var paths []string
	for _, partitions := range []string{"1", "2"} {
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, []byte("topics: [{name: a, partitions: "+partitions+"}]"), 0o600); err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}

	if _, err := ReadFilesAtStart(paths, false); err == nil {
		t.Error("a new cluster accepts the contradiction")
	}
	f, err := ReadFilesAtStart(paths, true)
	if err != nil || f.Topics[0].Partitions != 2 || !strings.Contains(fmt.Sprint(f.Warnings), "conflicts with an earlier") {
		t.Errorf("got %+v, %v", f, err)
	}
}
