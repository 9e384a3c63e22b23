package users

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/auth"
	"tidemark/internal/auth/sasl"
	"tidemark/internal/cli/client"
	"tidemark/internal/cli/command"
	"tidemark/internal/cli/flags"
	"tidemark/internal/cli/input"
	"tidemark/internal/cli/output"
	"tidemark/internal/legible"
	"tidemark/internal/ops"
)

// New returns the users command.
func New(env command.Env) *cobra.Command {
	c := &cobra.Command{Use: "users", Short: "Manage SCRAM credentials"}
	c.AddCommand(newUsersList(env), newUsersAdd(env), newUsersDelete(env))
	return c
}

// userRow is one credential in a list.
type userRow struct {
	User       string `json:"user"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

func newUsersList(env command.Env) *cobra.Command {
	var f client.AdminFlags
	c := &cobra.Command{Use: "list", Short: "List users and their SCRAM mechanisms",
		Example: "  tidemark users list",
		Args:    flags.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.WithAdmin(cmd.Context(), env, func(ctx context.Context, admin *ops.Admin) error {
				all, err := admin.Credentials(ctx)
				if err != nil {
					return err
				}
				list, rows := []userRow{}, [][]string{}
				for _, c := range all {
					r := userRow{c.User, c.Mechanism.String(), c.Iterations}
					list, rows = append(list, r), append(rows, []string{r.User, r.Mechanism, fmt.Sprint(r.Iterations)})
				}
				if f.Output == "json" {
					return output.JSON(env.Out, list)
				}
				return output.Table(env.Out, []string{"USER", "MECHANISM", "ITERATIONS"}, rows)
			})
		}}
	f.Add(c)
	return c
}

const mechanismHelp = "SCRAM-SHA-512 or SCRAM-SHA-256; each has a separate credential"

// mechanismFlag is --mechanism.
func mechanismFlag(name string) (sasl.Hash, error) {
	h, ok := sasl.HashOf(strings.ToUpper(name))
	if !ok {
		return 0, command.Usagef("--mechanism %s: expected SCRAM-SHA-512 or SCRAM-SHA-256", name)
	}
	return h, nil
}

func newUsersAdd(env command.Env) *cobra.Command {
	var f client.AdminFlags
	var mechanism, file string
	var iterations int32
	c := &cobra.Command{
		Use:   "add USER",
		Short: "Create or update a SCRAM credential",
		Long: `Create or update a SCRAM credential. The password is the first line of
--password-file or of standard input. Only a salted hash is sent to the cluster.`,
		Example: `  head -c 24 /dev/urandom | base64 | tee alice.secret | tidemark users add alice
  tidemark users add alice --password-file alice.secret`,
		Args: flags.ExactArgs(1, "one user"),
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := mechanismFlag(mechanism)
			if err != nil {
				return err
			}
			password, err := readPassword(env, file, args[0])
			if err != nil {
				return err
			}
			if strings.HasPrefix(args[0], "User:") {
				env.Warnf("the user name includes User:, so its principal will be User:%s", args[0])
			}
			if text := password.Reveal(); strings.TrimSpace(text) != text {
				env.Warn("the password starts or ends with white space, which is part of it")
			}
			return f.WithAdmin(cmd.Context(), env, func(ctx context.Context, admin *ops.Admin) error {
				err := admin.SetCredential(ctx, ops.Credential{User: args[0], Mechanism: h, Iterations: iterations}, password)
				return printResult(&f, env, "Added", args[0], h, err)
			})
		},
	}
	f.Add(c)
	c.Flags().StringVar(&mechanism, "mechanism", sasl.ScramSHA512, mechanismHelp)
	c.Flags().StringVar(&file, "password-file", "", "file whose first line is the password")
	c.Flags().Int32Var(&iterations, "iterations", 4096, "SCRAM iteration count, 4096 to 16384")
	return c
}

func newUsersDelete(env command.Env) *cobra.Command {
	var f client.AdminFlags
	var mechanism string
	c := &cobra.Command{Use: "delete USER", Short: "Delete a SCRAM credential",
		Example: "  tidemark users delete alice",
		Args:    flags.ExactArgs(1, "one user"),
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := mechanismFlag(mechanism)
			if err != nil {
				return err
			}
			return f.WithAdmin(cmd.Context(), env, func(ctx context.Context, admin *ops.Admin) error {
				return printResult(&f, env, "Deleted", args[0], h, admin.DeleteCredential(ctx, args[0], h))
			})
		}}
	f.Add(c)
	c.Flags().StringVar(&mechanism, "mechanism", sasl.ScramSHA512, mechanismHelp)
	return c
}

// printResult reports the outcome err of a change to one credential.
func printResult(f *client.AdminFlags, env command.Env, did, user string, h sasl.Hash, err error) error {
	if _, rejected := errors.AsType[*kerr.Error](err); rejected {
		return fmt.Errorf("user %s: %w", legible.Line(user), err)
	}
	if err != nil {
		return err
	}
	if f.Output == "json" {
		return output.JSON(env.Out, map[string]string{"user": user, "mechanism": h.String(), "done": strings.ToLower(did)})
	}
	_, err = fmt.Fprintf(env.Out, "%s %s for %v.\n", did, legible.Line(user), h)
	return err
}

// passwordMax bounds the bytes that are read for a password.
const passwordMax = 64 << 10

// readPassword reads one line; a terminal doesn't show what is typed.
func readPassword(env command.Env, file, user string) (auth.Secret, error) {
	in := env.In
	if file != "" {
		f, err := os.Open(file)
		if err != nil {
			return auth.Secret{}, err
		}
		defer f.Close()
		in = f
	} else if command.IsTerminal(in) {
		fmt.Fprintf(env.Err, "Password for %s: ", legible.Line(user))
		defer fmt.Fprintln(env.Err)
		defer command.DisableEcho(in.(*os.File))()
	}
	limited := &io.LimitedReader{R: in, N: passwordMax}
	text, err := input.NewLineReader(limited, false).Next()
	line := string(text)
	if len(line) > passwordMax/4 && limited.N == 0 {
		return auth.Secret{}, errors.New("the password is too long: its line must end within the first 64 KiB")
	}
	if line == "" {
		if err == io.EOF {
			err = nil
		}
		return auth.Secret{}, cmp.Or(err, errors.New("no password given; pass it on standard input or with --password-file"))
	}
	return auth.NewSecret(line), nil
}
