package declared

import (
	"strings"
	"testing"
)

func TestPlaceholdersAreRefused(t *testing.T) {
	for _, field := range []string{
		"users:\n- name: u\n  password: ", "users:\n- password: p\n  name: ", "settings:\n  a: b\n  ssl.key.password: ", "settings:\n  a:\n  - ",
		"quotas:\n- producer_byte_rate: 1\n  user: ",
	} {
		for _, value := range []string{
			"${SHOP}", `"${SHOP:-x}"`, "${SHOP:x}", "a-${SHOP}-b", "$SHOP", "User:$SHOP", "$shop_password", "$(SHOP)", `"{{ .Values.SHOP }}"`,
			"${{ secrets.SHOP }}", `"%SHOP%"`, "$env:SHOP", `"{env: SHOP}"`, "!env SHOP", "!!binary SHOP",
			"a-$SHOP", "orders.$SHOP", "$SHOP$ENV", "$SHOP/key", "$password", "$shopPassword", "${1}", "${SHOP#x}", "$(cat SHOP | head)", "<%= SHOP %>",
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
