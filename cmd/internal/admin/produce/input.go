package produce

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
)

// inputFlags control how the input is parsed into records.
type inputFlags struct {
	layout, nullMarker  string
	keepCR, ignoreError bool
	keepBOM, fromJSON   bool
}

var (
	layoutEscape = regexp.MustCompile(`\\(x[0-9a-fA-F]{2}|[tnr\\])|%[%{}]`)
	// selfDelimiting matches fields that need no delimiter, and so may contain the record's terminator.
	selfDelimiting = regexp.MustCompile(`%[TKVHh]|\{(json|re\W|big|little|byte)`)
	layoutVerb     = regexp.MustCompile(`%[%{}]|%[a-zA-Z](\{([^{}]|\{[^{}]*\})*\})?`)
)

// splitLayout splits a record format such as "%k:%v" into the letters of its verbs ("kv") and the literal text
// before, between and after them.
func splitLayout(layout string) (verbs string, literals []string) {
	unescape := func(text string) string {
		return layoutEscape.ReplaceAllStringFunc(text, func(escape string) string {
			if escape[0] == '%' {
				return escape[1:]
			}
			s, _ := strconv.Unquote(`"` + escape + `"`) // the pattern matches only valid escapes
			return s
		})
	}
	from := 0
	for _, m := range layoutVerb.FindAllStringIndex(layout, -1) {
		if verb := layout[m[0]+1 : m[0]+2]; !strings.Contains("%{}", verb) {
			verbs += verb
			literals = append(literals, unescape(layout[from:m[0]]))
			from = m[1]
		}
	}
	return verbs, append(literals, unescape(layout[from:]))
}

// input parses records from a stream. If the record format ends in an unambiguous terminator, the stream is
// first split into lines at that terminator, so that parsing a malformed line cannot consume the next one.
type input struct {
	inputFlags
	name         string // of the file, or empty for standard input
	verbs        string
	valueOnly    bool   // the whole line is the value
	separator    []byte // if it is not empty, a line is a key, this text and a value
	keyOnOneLine bool   // a key cannot span lines, so a newline in a parsed key means that its separator is missing
	parser       *kgo.RecordReader
	json         jsonParser
	number       int // the number of the current line or record, starting at 1

	lines        *bufio.Reader // nil if the parser reads the stream itself
	terminator   []byte
	maxLineBytes int
	current      bytes.Reader // the line that the parser reads

	source     *terminated
	warnings   io.Writer
	spansLines bool // the layout treats a newline as data, perhaps by mistake, and there has been no warning yet
}

func newInput(r io.Reader, f inputFlags, warnings io.Writer) (*input, error) {
	verbs, literals := splitLayout(f.layout)
	text := strings.Join(literals, "")
	terminator := literals[len(literals)-1]
	if strings.HasSuffix(terminator, "\n") && strings.Count(text, "\n") == 1 && !strings.HasSuffix(terminator, "\r\n") {
		terminator = "\n"
	}
	in := &input{inputFlags: f, verbs: verbs, terminator: []byte(terminator), maxLineBytes: requestMaxBytes}
	in.valueOnly = verbs == "v" && text == terminator && !strings.Contains(f.layout, "{")
	if verbs == "kv" && text == literals[1]+terminator && literals[2] == terminator && !strings.Contains(f.layout, "{") {
		in.separator = []byte(literals[1])
	}
	in.keyOnOneLine = terminator == "\n" && !strings.Contains(verbs, "K") && !strings.Contains(f.layout, "%k{")
	// The conversion comes before any search for the terminator. In UTF-16, a newline has two bytes, and either can also
	// be half of another character, so the input would be split in the wrong places.
	if !f.keepBOM {
		isText := strings.HasSuffix(terminator, "\n") && !strings.ContainsAny(verbs, "TKVH")
		r = &markedInput{raw: bufio.NewReader(r), isText: isText, warnings: warnings}
	}
	in.source = &terminated{r: r, terminator: in.terminator}
	in.warnings = warnings
	in.spansLines = lacksLineEnd(f.layout)
	r = in.source
	if terminator != "" && strings.Count(text, terminator) == 1 && !selfDelimiting.MatchString(f.layout) {
		in.lines = bufio.NewReaderSize(r, 64<<10)
		r = &in.current
	}
	var err error
	if in.parser, err = kgo.NewRecordReader(r, f.layout); err != nil {
		return nil, cli.Usagef("-f: %v", err)
	}
	return in, nil
}

// at prefixes an error with its file, and the number of its line or record.
func (in *input) at(number int, err error) error {
	unit := "record"
	if string(in.terminator) == "\n" && in.lines != nil {
		unit = "line"
	}
	if in.name != "" {
		unit = in.name + ": " + unit
	}
	return fmt.Errorf("%s %d: %w", unit, number, err)
}

// next returns the next record, or io.EOF.
func (in *input) next() (*kgo.Record, error) {
	r, err := in.read()
	if err == nil && in.spansLines && in.source.hasNewline {
		err = in.checkLineEnd(r)
	}
	if err == nil && in.number == 1 && in.source.appended {
		err = in.checkCR(r)
	}
	return r, err
}

func (in *input) read() (*kgo.Record, error) {
	if in.lines == nil {
		in.number++
		return in.parse()
	}
	for {
		in.number++
		line, err := in.readLine()
		if err != nil {
			return nil, err
		}
		switch {
		case in.fromJSON && len(bytes.TrimSpace(line)) == 0:
			continue
		case in.fromJSON:
			return in.json.parse(line)
		case in.valueOnly:
			return &kgo.Record{Value: in.field("v", line)}, nil
		}
		if key, value, found := bytes.Cut(line, in.separator); found && len(in.separator) > 0 { // the parser is several times slower
			return &kgo.Record{Key: in.field("k", key), Value: in.field("v", value)}, nil
		}
		in.current.Reset(append(line, in.terminator...))
		r, err := in.parse()
		if err == nil {
			return r, nil
		}
		in.parser.SetReader(&in.current) // drops the rest of the line
		switch {
		case len(line) == 0:
		case in.ignoreError:
			return &kgo.Record{Value: line}, nil
		default:
			return nil, fmt.Errorf("%w (--ignore-error writes such a line as a value without a key)", err)
		}
	}
}

func (in *input) parse() (*kgo.Record, error) {
	r, err := in.parser.ReadRecord()
	if err == io.EOF && in.lines == nil {
		return nil, err
	}
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = errors.New("a separator or field is missing")
	}
	if err == nil && in.keyOnOneLine && bytes.Contains(r.Key, in.terminator) {
		err = errors.New("the separator after the key is missing")
	}
	if err != nil {
		return nil, fmt.Errorf("does not match -f: %w", err)
	}
	r.Key, r.Value = in.field("k", r.Key), in.field("v", r.Value)
	return r, nil
}

// field returns b, which is a parsed key or value. It returns nil if the layout does not contain the given
// verb ("k" or "v"), or if b is the null marker. An empty field is returned as non-nil, because a null value
// would delete its key from a compacted topic.
func (in *input) field(verb string, b []byte) []byte {
	switch {
	case !strings.Contains(in.verbs, verb), in.nullMarker != "" && string(b) == in.nullMarker:
		return nil
	case b == nil:
		return []byte{}
	}
	return b
}

// readLine returns a newly allocated line without its terminator.
func (in *input) readLine() ([]byte, error) {
	var line []byte
	for !bytes.HasSuffix(line, in.terminator) {
		part, err := in.lines.ReadSlice(in.terminator[len(in.terminator)-1])
		if len(line)+len(part) > in.maxLineBytes {
			return nil, fmt.Errorf("longer than %d bytes: raise the topic's max.message.bytes", in.maxLineBytes)
		}
		line = append(line, part...)
		if err == io.EOF && len(line) > 0 {
			return line, nil
		}
		if err != nil && err != bufio.ErrBufferFull {
			return nil, err
		}
	}
	line = line[:len(line)-len(in.terminator)]
	if string(in.terminator) == "\n" && !in.keepCR {
		line = bytes.TrimSuffix(line, []byte("\r"))
	}
	return line, nil
}

// terminated is a reader that appends the record terminator if the underlying input ends without one.
type terminated struct {
	r          io.Reader
	terminator []byte
	tail       []byte // the last bytes read
	appended   bool   // the input has ended without a terminator
	hasNewline bool   // some byte read was a newline
}

func (t *terminated) Read(p []byte) (int, error) {
	n, err := t.r.Read(p)
	t.hasNewline = t.hasNewline || bytes.IndexByte(p[:n], '\n') >= 0
	t.tail = append(t.tail, p[max(0, n-len(t.terminator)):n]...)
	t.tail = t.tail[max(0, len(t.tail)-len(t.terminator)):]
	if err != io.EOF || len(t.tail) == 0 || bytes.Equal(t.tail, t.terminator) {
		return n, err
	}
	missing := t.terminator
	if t.tail[len(t.tail)-1] == '\n' { // the input already has the terminator's leading newline
		missing = bytes.TrimPrefix(missing, []byte("\n"))
	}
	t.r = bytes.NewReader(missing)
	t.appended = true
	return n, nil
}
