package client

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestCommand(t *testing.T) {
	for want, f := range map[string]Flags{
		"tidemark a -- 'b c'":                        {},
		"tidemark a --bootstrap-server h:1 -- 'b c'": {bootstrap: "h:1", overrides: []string{"ssl.key.password=secret"}},
		"tidemark a --command-config 'x y' -- 'b c'": {commandConfig: "x y"},
		"tidemark a --command-config FILE -- 'b c'":  {commandConfig: "/dev/fd/63", piped: []byte("ssl.key.password=secret")},
	} {
		if got := f.Command("a", "b c"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestConnectHints(t *testing.T) {
	c := &cobra.Command{}
	new(Flags).Add(c, "")
	if err := c.ParseFlags([]string{"--bootstrap-server=h:1", "--command-config=/dev/null"}); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{ // @ is where the flags belong
		"run tidemark explain@ and tidemark transactions list --hanging@",
		"failed (see tidemark reassign status@)",
		"run tidemark explain --bootstrap-server other:1",
		"see tidemark storage strays list",
	} {
		want := strings.ReplaceAll(text, "@", " --bootstrap-server h:1 --command-config FILE")
		if got := ConnectHints(c, strings.ReplaceAll(text, "@", "")); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
