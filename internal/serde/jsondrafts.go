package serde

import "strings"

// modernize rewrites the keywords of a parsed JSON Schema that the library knows only in a later form.
func modernize(v any) {
	list, _ := v.([]any)
	for _, sub := range list {
		modernize(sub)
	}
	s, _ := v.(map[string]any)
	for keyword, value := range s {
		switch keyword {
		case "exclusiveMinimum", "exclusiveMaximum": // in draft 4, a flag for the bound
			exclusive, isFlag := value.(bool)
			if exclusive {
				s[keyword] = s[strings.ToLower(strings.TrimPrefix(keyword, "exclusive"))]
			} else if isFlag {
				delete(s, keyword)
			}
		case "pattern":
			if expression, ok := value.(string); ok {
				s[keyword] = withRE2Escapes(expression)
			}
		case "$defs", "definitions", "dependencies", "dependentSchemas", "properties", "patternProperties":
			named, _ := value.(map[string]any)
			for _, sub := range named {
				modernize(sub)
			}
		case "items", "prefixItems", "additionalItems", "contains", "unevaluatedItems", "additionalProperties", "propertyNames",
			"unevaluatedProperties", "not", "if", "then", "else", "allOf", "anyOf", "oneOf":
			modernize(value)
		}
	}
}

// withRE2Escapes replaces ECMAScript's \uXXXX with \x{XXXX}.
func withRE2Escapes(expression string) string {
	var out strings.Builder
	for {
		before, rest, _ := strings.Cut(expression, `\`)
		switch {
		case rest == "":
			return out.String() + expression
		case rest[0] == 'u' && len(rest) >= 5:
			out.WriteString(before + `\x{` + rest[1:5] + "}")
			expression = rest[5:]
		default:
			out.WriteString(before + `\` + rest[:1])
			expression = rest[1:]
		}
	}
}
