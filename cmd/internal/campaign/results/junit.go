package results

import (
	"encoding/xml"
	"fmt"
)

type junitSuite struct {
	XMLName  xml.Name    `xml:"testsuite"`
	Name     string      `xml:"name,attr"`
	Tests    int         `xml:"tests,attr"`
	Failures int         `xml:"failures,attr"`
	Errors   int         `xml:"errors,attr"`
	Time     string      `xml:"time,attr"`
	Cases    []junitCase `xml:"testcase"`
}

type junitCase struct {
	Class   string        `xml:"classname,attr"`
	Name    string        `xml:"name,attr"`
	Failure *junitProblem `xml:"failure"`
	Error   *junitProblem `xml:"error"`
}

type junitProblem struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// junit returns the results of s as JUnit XML. A Shard is the part of a campaign's seeds that one job runs.
// The first test case reports whether the job finished, and there is one more for each [Group] of failures.
func (s *Shard) junit() ([]byte, error) {
	name := "campaign." + s.Plan.Name()
	suite := junitSuite{
		Name: name, Tests: 1 + len(s.Groups), Failures: len(s.Groups), Time: fmt.Sprintf("%.3f", s.Elapsed.Seconds()),
		Cases: []junitCase{{Class: name, Name: "runs to its end"}},
	}
	if !s.Finished {
		suite.Errors, suite.Cases[0].Error = 1, &junitProblem{Message: fmt.Sprintf("unfinished after %d runs", s.Totals.Runs)}
	}
	for _, g := range s.Groups {
		failure := &junitProblem{Message: fmt.Sprintf("%d of %d runs", g.Count, s.Totals.Runs), Text: g.Report}
		suite.Cases = append(suite.Cases, junitCase{Class: name, Name: g.Signature, Failure: failure})
	}
	b, err := xml.MarshalIndent(suite, "", "  ")
	return []byte(xml.Header + string(b) + "\n"), err
}
