// Package event defines the typed events of a node. In production they become structured log lines. The
// simulator writes the events to its trace, and uses them to see which situations a run has reached. To check
// stored state, the simulator reads the simulated disk instead of relying on events.
package event

// Sink receives events. Emit must not wait, and must not call back into the node.
type Sink interface {
	Emit(e Event)
}

// Event is something that a node reports.
type Event interface {
	// Name is the kind in kebab-case, the same for every event of the type.
	Name() string
	// Fields adds the event's fields to f, in a fixed order.
	Fields(f *Fields)
}

// Level is the severity of an event.
type Level uint8

const (
	Debug Level = iota
	Info
	Warn
	Error
)

// Leveled is implemented by events that choose their own level. All other events have the level Info.
type Leveled interface{ Level() Level }

// Field is one key with its value, a number or a text.
type Field struct {
	Key   string
	Num   int64
	Text  string
	IsNum bool
}

// Fields collects an event's fields without an allocation per field.
type Fields struct {
	List []Field
}

// Int adds a number.
func (f *Fields) Int(key string, v int64) {
	f.List = append(f.List, Field{Key: key, Num: v, IsNum: true})
}

// Str adds a text.
func (f *Fields) Str(key, v string) { f.List = append(f.List, Field{Key: key, Text: v}) }

// Err adds an error's text, or nothing for nil.
func (f *Fields) Err(err error) {
	if err != nil {
		f.Str("error", err.Error())
	}
}
