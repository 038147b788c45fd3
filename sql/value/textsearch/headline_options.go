package textsearch

import (
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// HeadlineOptions are the options of ts_headline.
type HeadlineOptions struct {
	startSel, stopSel, fragmentDelimiter        string
	maxWords, minWords, shortWord, maxFragments int
	highlightsAll                               bool
}

// headlineOption matches name = value with the separators after it. Either kind of quote may enclose the value.
var headlineOption = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([^\s=,]+)\s*=\s*("(?:[^"]|"")*"|'(?:[^']|'')*'|[^\s"'][^\s,]*)[\s,]*`)
})

// ParseHeadlineOptions reads a list such as "MaxWords=10, StartSel=<em>". Options that it lacks get their defaults.
func ParseHeadlineOptions(text string) (HeadlineOptions, error) {
	o := HeadlineOptions{startSel: "<b>", stopSel: "</b>", fragmentDelimiter: " ... ", maxWords: 35, minWords: 15, shortWord: 3}
	for rest := strings.TrimLeft(text, blanks+","); rest != ""; {
		m := headlineOption().FindStringSubmatch(rest)
		if m == nil {
			return o, sqlerr.New(sqlerr.SyntaxError, "invalid parameter list format: \"%s\"", text)
		}
		value := m[2]
		if quote := value[:1]; quote == `"` || quote == "'" {
			value = strings.ReplaceAll(value[1:len(value)-1], quote+quote, quote)
		}
		if err := o.set(m[1], value); err != nil {
			return o, err
		}
		rest = rest[len(m[0]):]
	}
	problem := ""
	switch {
	case o.highlightsAll:
	case o.minWords >= o.maxWords:
		problem = "MinWords should be less than MaxWords"
	case o.minWords <= 0:
		problem = "MinWords should be positive"
	case o.shortWord < 0:
		problem = "ShortWord should be >= 0"
	case o.maxFragments < 0:
		problem = "MaxFragments should be >= 0"
	}
	if problem != "" {
		return o, sqlerr.New(sqlerr.InvalidParameterValue, "%s", problem)
	}
	return o, nil
}

func (o *HeadlineOptions) set(name, value string) error {
	key := strings.ToLower(name)
	if text := map[string]*string{"startsel": &o.startSel, "stopsel": &o.stopSel, "fragmentdelimiter": &o.fragmentDelimiter}[key]; text != nil {
		*text = value
		return nil
	}
	if key == "highlightall" {
		word := strings.ToLower(value)
		o.highlightsAll = word == "1" || word == "on" || word == "true" || word == "t" || word == "y" || word == "yes"
		return nil
	}
	number := map[string]*int{"maxwords": &o.maxWords, "minwords": &o.minWords, "shortword": &o.shortWord, "maxfragments": &o.maxFragments}[key]
	if number == nil {
		return sqlerr.New(sqlerr.InvalidParameterValue, "unrecognized headline parameter: \"%s\"", name)
	}
	n, err := strconv.ParseInt(value, 10, 32)
	if err != nil {
		return sqlerr.New(sqlerr.InvalidTextRepresentation, "invalid input syntax for type integer: \"%s\"", value)
	}
	*number = int(n)
	return nil
}

// Memory estimates the most bytes that the headline of a document of some length needs: a token for
// each byte, and the marks around every second one.
func (o *HeadlineOptions) Memory(length int) int {
	const tokenBytes = 48
	return length * (tokenBytes + (len(o.startSel)+len(o.stopSel)+len(o.fragmentDelimiter))/2)
}
