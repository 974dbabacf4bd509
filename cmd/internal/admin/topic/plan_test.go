package topic

import (
	"strings"
	"testing"
)

func TestPlanErrorsNameTheField(t *testing.T) {
	for fields, want := range map[string]string{
		`"partitions":2,"replicas":[1]`:                     `partitions[0]: unknown field "partitions"`,
		`"Partition":2,"replicas":[1]`:                      `unknown field "Partition"`,
		`"replicas":[1]`:                                    `"partition" is missing`,
		`"partition":null,"replicas":[1]`:                   `"partition" must be`,
		`"partition":"2","replicas":[1]`:                    `"partition" must be`,
		`"partition":4294967296,"replicas":[1]`:             `"partition" must be`,
		`"partition":-1,"replicas":[1]`:                     `"partition" is negative`,
		`"partition":1,"partition":2,"replicas":[1]`:        `"partition" appears twice`,
		`"partition":1,"replicas":[1, null ]`:               `"replicas" must be`,
		`"partition":1,"replicas":[1,2,1]`:                  `"replicas" names a broker twice`,
		`"partition":1,"replicas":[1,2],"log_dirs":["any"]`: `"log_dirs" has 1 entries`,
		"\n\"partition\":1,\n":                              "line 3",
	} {
		_, err := parsePlan([]byte(`{"partitions":[{"topic":"t",` + fields + `}]}`))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", fields, err, want)
		}
	}
}

func TestPlansSavedOnWindows(t *testing.T) {
	const text = `{"partitions":[{"topic":"t","partition":2,"replicas":[1]}]}` + "\r\n"
	utf16 := "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
	for _, file := range []string{text, "\ufeff" + text, utf16} {
		if plan, err := parsePlan([]byte(file)); err != nil || !plan.set().Lookup("t", 2) {
			t.Errorf("%q: %v, %v", file, plan, err)
		}
	}
}
