package jsonschema

const (
	// stepsMax limits one validation or comparison. A step is a small fixed task, or the handling of bytesPerStep of text.
	stepsMax     = 8_000_000
	bytesPerStep = 8
	// callsMax limits the subschemas that are applied within each other, and so the stack.
	callsMax = 2000
)

// meter bounds work by counting it, so that the outcome does not depend on the machine.
// Once it is exhausted, it stays so, and the results of the work mean nothing.
type meter struct{ steps, calls int }

// spend reports whether the work may go on.
func (m *meter) spend(steps int) bool {
	m.steps += steps
	return !m.exhausted()
}

func (m *meter) spendText(text string) bool { return m.spend(1 + len(text)/bytesPerStep) }

func (m *meter) exhausted() bool { return m.steps > stepsMax }

// enter reports whether a nested call may run. Call leave in either case.
func (m *meter) enter() bool {
	m.calls++
	if m.calls > callsMax {
		return m.spend(stepsMax + 1)
	}
	return m.spend(1)
}

func (m *meter) leave() { m.calls-- }
