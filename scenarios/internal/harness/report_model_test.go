package harness

import (
	"strings"
	"testing"

	"seedlog/checker"
	"seedlog/sim/model"
	"seedlog/sim/trace"
)

func TestAFailingModelIsReportedOnOneScreen(t *testing.T) {
	long := strings.Repeat("x", 2000)
	for want, fail := range map[string]func(*model.T){
		"the states differ":    func(t *model.T) { t.Fatalf("the states differ%s", strings.Repeat(long+"\n", 100)) },
		"report_model_test.go": func(*model.T) { panic("broken") },
	} {
		failed := model.Model{Cases: 1, Run: func(t *model.T) {
			for i := range 100 {
				t.Logf("step %d %s", i, long)
			}
			fail(t)
		}}.Execute(1, new(trace.Log), nil)
		var r Result
		r.Verdict.Failf(checker.MatchesModel, "test", "%s\n%s", failed.Failure, failed.Stack)
		report := r.Report()
		fits := strings.Count(report, "\n") < 36 && len(report) < 36*160
		if !fits || !strings.Contains(report, want) || !strings.Contains(report, "step 99") {
			t.Errorf("the report is too long, or lacks %q or the last step:\n%s", want, report)
		}
	}
}
