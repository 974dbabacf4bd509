package reference

// An output usually repeats something that only one input record has, such as its key or an order's ID. That record is
// taken as the output's source. A source explains a finding, aims a fault and matches a dead letter. It never causes a
// finding, so an output without one, such as a sum, is compared all the same.

// sources finds the input record from which an output stems.
type sources struct {
	inputs []Record
	// owners holds the index of the input that has a token, or shared if several have it.
	owners map[string]int
}

const shared = -1

func newSources(inputs []Record) sources {
	s := sources{inputs, map[string]int{}}
	for i, input := range inputs {
		for _, l := range input.leaves() {
			if owner, known := s.owners[l.token()]; known && owner != i {
				s.owners[l.token()] = shared
			} else {
				s.owners[l.token()] = i
			}
		}
	}
	return s
}

// token is the form in which a leaf is looked up. A number keeps its field's name, because a sum can equal an ID by chance.
func (l leaf) token() string {
	if l.isNumber {
		return l.path[len(l.path)-1] + "=" + l.text
	}
	return l.text
}

// Source returns the input record of an output. It returns false if the output names no input record, or several.
func (s sources) Source(output Content) (Content, bool) {
	source := shared
	for _, l := range output.leaves() {
		owner, known := s.owners[l.token()]
		switch {
		case !known || owner == shared:
		case source != shared && source != owner:
			return Content{}, false
		default:
			source = owner
		}
	}
	if source == shared {
		return Content{}, false
	}
	return s.inputs[source].Content, true
}

// BySource groups the outputs that name an input record by that record.
func BySource(inputs, outputs []Record) map[Content][]Record {
	s := newSources(inputs)
	named := map[Content][]Record{}
	for _, rec := range outputs {
		if source, found := s.Source(rec.Content); found {
			named[source] = append(named[source], rec)
		}
	}
	return named
}

// SameSource reports whether two outputs are known to stem from one input record.
func (s sources) SameSource(a, b Content) bool {
	first, found := s.Source(a)
	second, _ := s.Source(b)
	return found && first == second
}
