package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tidemark/internal/cli/client"
)

//go:generate go run ./gen ../../docs/reference/cli.md

// sharedFlags are documented once, not under each command.
var sharedFlags = []string{"bootstrap-server", "command-config", "http", "profile"}

// Reference returns the CLI reference in Markdown.
func Reference() string {
	root := Commands()
	var b strings.Builder
	b.WriteString("# CLI reference\n\n<!-- Generated from the command tree by `make generate`. Do not edit. -->\n\n" +
		"`tidemark COMMAND --help` and the man pages show the same text.\n" +
		"See also [output, exit codes and confirmation](cli-output.md).\n\n| task | commands |\n| --- | --- |\n")
	for _, g := range root.Groups() {
		var links []string
		for _, c := range root.Commands() {
			if c.GroupID == g.ID {
				links = append(links, fmt.Sprintf("[`%s`](#tidemark-%[1]s)", c.Name()))
			}
		}
		fmt.Fprintf(&b, "| %s | %s |\n", strings.TrimSuffix(g.Title, " Commands:"), strings.Join(links, ", "))
	}
	b.WriteString("\n[`version`](#tidemark-version), `--version` and `-v` print the version. " +
		"`tidemark completion SHELL` prints a completion script.\n")
	fmt.Fprintf(&b, "\n## Connection flags\n\nCommands that need a broker use `%s` unless one is configured.\n\n%s",
		client.LocalBroker, flagHeader)
	for _, name := range sharedFlags {
		b.WriteString(flagRow(subcommand(root, "explain").Flag(name)))
	}
	for _, c := range root.Commands() {
		writeCommand(&b, c, "##")
	}
	return b.String()
}

const flagHeader = "| flag | default | description |\n| --- | --- | --- |\n"

func writeCommand(b *strings.Builder, c *cobra.Command, heading string) {
	fmt.Fprintf(b, "\n%s %s\n\n%s", heading, c.CommandPath(), markdown(cmp.Or(c.Long, c.Short+".")))
	// A command that only groups others has no flags.
	if !c.HasSubCommands() || c.HasLocalFlags() {
		fmt.Fprintf(b, "\nUsage: `%s`\n", c.UseLine())
	}
	if len(c.Aliases) > 0 {
		fmt.Fprintf(b, "\nAliases: `%s`.\n", strings.Join(c.Aliases, "`, `"))
	}
	var rows, shared []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if slices.Contains(sharedFlags, f.Name) {
			shared = append(shared, "`--"+f.Name+"`")
		} else {
			rows = append(rows, flagRow(f))
		}
	})
	if len(rows) > 0 {
		b.WriteString("\n" + flagHeader + strings.Join(rows, ""))
	}
	if len(shared) > 0 {
		fmt.Fprintf(b, "\n[Connection flags](#connection-flags): %s.\n", strings.Join(shared, ", "))
	}
	if c.Example != "" {
		fmt.Fprintf(b, "\n```text%s\n```\n", strings.ReplaceAll("\n"+c.Example, "\n  ", "\n"))
	}
	for _, sub := range c.Commands() {
		writeCommand(b, sub, "###")
	}
}

var escapeMarkdown = strings.NewReplacer("|", `\|`, "*", `\*`, "<", `\<`, "__", `\_\_`, "\n", " ")

// markdown converts help text. Indented lines become a code block, which keeps their alignment.
func markdown(help string) string {
	var b strings.Builder
	inBlock := false
	for line := range strings.SplitSeq(help, "\n") {
		if indented := strings.HasPrefix(line, "  "); indented != inBlock {
			inBlock = indented
			b.WriteString("\n")
		}
		if inBlock {
			b.WriteString("  " + line + "\n")
		} else {
			b.WriteString(escapeMarkdown.Replace(line) + "\n")
		}
	}
	return strings.ReplaceAll(b.String(), "\n\n\n", "\n\n")
}

func flagRow(f *pflag.Flag) string {
	kind, usage := pflag.UnquoteUsage(f)
	name := strings.TrimSpace("--" + f.Name + " " + kind)
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	value := ""
	if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
		value = "`" + f.DefValue + "`"
	}
	return fmt.Sprintf("| `%s` | %s | %s |\n", name, value, escapeMarkdown.Replace(usage))
}
