package config

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v4"
)

// maxFileBytes bounds the configuration file, because a wrong path may name a huge file.
const maxFileBytes = 1 << 20

// flagInMessage matches the flags that an error of Validate names.
var flagInMessage = regexp.MustCompile(`--([a-z][a-z0-9-]*)`)

// setting is one key of the configuration file, with its value as the flag would take it.
type setting struct {
	name, value string
	line        int
}

// applyFile sets the flags that are not in given from the configuration file. It returns the line
// of each setting that it used.
func (f *Flags) applyFile(given map[string]bool) (map[string]int, error) {
	text, err := readFile(f.file)
	if err != nil {
		return nil, fmt.Errorf("--config: %w", err)
	}
	settings, err := parseFile(f.file, text)
	if err != nil {
		return nil, err
	}
	// The two flags for the token are one option, so either of them overrides both keys.
	hasToken := given["token"] || given["token-file"]
	lines := map[string]int{}
	for _, s := range settings {
		// fasti init reads a node's file, but has only some of its flags.
		option := f.Set.Lookup(s.name)
		if option == nil || given[s.name] || hasToken && (s.name == "token" || s.name == "token-file") {
			continue
		}
		if err := option.Value.Set(s.value); err != nil {
			return nil, fmt.Errorf("%s:%d: %s: %w", f.file, s.line, s.name, err)
		}
		lines[s.name] = s.line
	}
	return lines, nil
}

func readFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if len(text) > maxFileBytes {
		err = fmt.Errorf("%s is larger than 1 MiB", path)
	} else if err == nil && len(bytes.TrimSpace(text)) == 0 {
		// A failed copy leaves such a file. With the defaults, the node would start without its data.
		err = fmt.Errorf("%s is empty; to use the defaults, leave out --config or write a comment into the file", path)
	}
	return text, errors.Join(err, file.Close())
}

// parseFile returns the settings of a YAML file whose keys are flags of fasti start. It also checks
// the values that a flag or a variable overrides, so that a mistake shows when it is made.
func parseFile(path string, text []byte) ([]setting, error) {
	root, err := decodeMapping(path, text)
	if err != nil {
		return nil, err
	}
	var settings []setting
	var errs []error
	scratch, seen := StartFlags().Set, map[string]int{}
	for i := 0; i+1 < len(root.Content); i += 2 {
		key := root.Content[i]
		s := setting{name: key.Value, line: key.Line}
		switch option := scratch.Lookup(s.name); {
		case option == nil || s.name == "config":
			err = unknownKey(scratch, s.name)
		case seen[s.name] > 0:
			err = fmt.Errorf("%s is already set in line %d", s.name, seen[s.name])
		default:
			seen[s.name] = s.line
			if s.value, err = flagText(option, root.Content[i+1]); err == nil {
				err = trySet(option, s.value)
			}
			if err != nil {
				err = fmt.Errorf("%s: %w", s.name, err)
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", path, s.line, err))
		}
		settings = append(settings, s)
	}
	return settings, errors.Join(errs...)
}

// decodeMapping returns the file's top-level mapping. A file with only comments has an empty one.
func decodeMapping(path string, text []byte) (*yaml.Node, error) {
	mapping := &yaml.Node{}
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return mapping, nil
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w; write one \"key: value\" on each line, and put quotes around values such as \"[::1]:5433\"", path, err)
		}
		switch root := document.Content[0]; {
		case root.Kind == yaml.ScalarNode && root.ShortTag() == "!!null":
		case root.Kind != yaml.MappingNode:
			return nil, fmt.Errorf("%s:%d: expected YAML of the form \"key: value\", with a space after the colon", path, root.Line)
		case mapping.Kind == yaml.MappingNode:
			return nil, fmt.Errorf("%s:%d: a second YAML document begins here; remove the ---", path, document.Line)
		default:
			mapping = root
		}
	}
}

func unknownKey(set *flag.FlagSet, key string) error {
	likely := strings.ToLower(strings.ReplaceAll(strings.Trim(key, "- \u00a0\u200b"), "_", "-"))
	if likely = strings.TrimPrefix(likely, "fasti-"); likely != "config" && set.Lookup(likely) != nil {
		return fmt.Errorf("unknown key %q; write it as %s", key, likely)
	}
	return fmt.Errorf("unknown key %q; the keys are the flags that fasti start --help lists, except config", key)
}

// flagText returns a YAML value as the command line would give it.
func flagText(option *flag.Flag, node *yaml.Node) (string, error) {
	if node.Kind == yaml.SequenceNode && strings.Contains(option.Usage, "comma-separated") {
		items := make([]string, len(node.Content))
		for i, item := range node.Content {
			var err error
			if items[i], err = scalarText(item); err != nil {
				return "", err
			}
		}
		return strings.Join(items, ","), nil
	}
	text, err := scalarText(node)
	var on bool
	if _, isBool := currentValue(option).(bool); isBool && err == nil && node.Decode(&on) == nil {
		return strconv.FormatBool(on), nil // YAML also has yes, no, on and off
	}
	return text, err
}

// scalarText returns a single value. It refuses text that is valid YAML but is almost certainly a
// mistake, because a node with a misread data directory would start empty.
func scalarText(node *yaml.Node) (string, error) {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	switch text := node.Value; {
	case node.Kind != yaml.ScalarNode:
		return "", errors.New("expected a single value")
	case node.ShortTag() == "!!null":
		return "", errors.New(`the value is missing; write "" for an empty one`)
	case strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "", fmt.Errorf("%q contains a line break or an invisible character", text)
	case strings.IndexAny(text, "“”„‘’«") == 0:
		return "", fmt.Errorf("%s has typographic quotes; use straight ones", text)
	case strings.HasPrefix(text, "~/") || strings.HasPrefix(text, "$") || strings.Contains(text, "${"):
		return "", fmt.Errorf("%q is not expanded as in a shell; write the value out", text)
	default:
		return text, nil
	}
}

// trySet sets a flag. It replaces the "parse error" of package flag with what the flag expects.
func trySet(option *flag.Flag, value string) error {
	err := option.Value.Set(value)
	if err == nil {
		return nil
	}
	switch currentValue(option).(type) {
	case bool:
		return fmt.Errorf("%q is neither true nor false", value)
	case int, int64, uint, uint64:
		return fmt.Errorf("%q is not a valid number", value)
	case time.Duration:
		return fmt.Errorf("%q is not a duration such as 90s or 5m", value)
	}
	return err
}

// currentValue returns the value of a flag of a standard type, and nil for any other flag.
func currentValue(option *flag.Flag) any {
	if getter, ok := option.Value.(flag.Getter); ok {
		return getter.Get()
	}
	return nil
}

// locate puts the file's name and line before each error that names a flag which the file has set.
func (f *Flags) locate(err error, lines map[string]int) error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var errs []error
		for _, e := range joined.Unwrap() {
			errs = append(errs, f.locate(e, lines))
		}
		return errors.Join(errs...)
	}
	if err != nil {
		for _, match := range flagInMessage.FindAllStringSubmatch(err.Error(), -1) {
			if line, ok := lines[match[1]]; ok {
				return fmt.Errorf("%s:%d: %w", f.file, line, err)
			}
		}
	}
	return err
}
