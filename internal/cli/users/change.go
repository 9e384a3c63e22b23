package users

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	kgosasl "github.com/twmb/franz-go/pkg/sasl"

	"tidemark/internal/acl"
	"tidemark/internal/auth/sasl"
	"tidemark/internal/cli/change"
	"tidemark/internal/cli/client"
	"tidemark/internal/cli/command"
	"tidemark/internal/cli/flags"
	"tidemark/internal/cli/output"
	"tidemark/internal/legible"
	"tidemark/internal/ops"
)

// credentialFlags select the credentials of a user.
type credentialFlags struct {
	client.AdminFlags
	mechanism string
}

func (f *credentialFlags) add(c *cobra.Command, otherwise string) {
	f.Add(c)
	c.Flags().StringVar(&f.mechanism, "mechanism", "", "only SCRAM-SHA-512 or only SCRAM-SHA-256 (default "+otherwise+")")
	flags.NonEmpty(c, "mechanism")
}

// named returns the mechanism of --mechanism, or else SCRAM-SHA-512.
func (f *credentialFlags) named() (sasl.Hash, error) {
	if f.mechanism == "" {
		return sasl.SHA512, nil
	}
	h, ok := sasl.HashOf(strings.ToUpper(f.mechanism))
	if !ok {
		return 0, command.Usagef("--mechanism %s: expected SCRAM-SHA-512 or SCRAM-SHA-256", f.mechanism)
	}
	return h, nil
}

// existing returns the user's credentials that the flags select, and the others.
func (f *credentialFlags) existing(ctx context.Context, admin *ops.Admin, user string) (selected, others []ops.Credential, err error) {
	all, err := admin.Credentials(ctx, user)
	if _, denied := errors.AsType[*ops.AuthorizationError](err); denied { // ALTER implies DESCRIBE, and the change needs it
		err = ops.OnCluster(kerr.ClusterAuthorizationFailed, acl.Alter)
	}
	for _, c := range all {
		if f.mechanism == "" || strings.EqualFold(f.mechanism, c.Mechanism.String()) {
			selected = append(selected, c)
		} else {
			others = append(others, c)
		}
	}
	return selected, others, err
}

type addFlags struct {
	credentialFlags
	change        change.Flags
	passwordFile  string
	iterations    int32
	setIterations bool
}

func newUsersAdd(env command.Env) *cobra.Command {
	var f addFlags
	c := &cobra.Command{
		Use:   "add USER",
		Short: "Create a SCRAM user, or replace its password",
		Long: `Create a SCRAM user, or replace its password. The password is the first line of
--password-file or of standard input. Only a salted hash is sent to the cluster.
On a terminal, the command asks before it replaces a password.`,
		Example: `  head -c 24 /dev/urandom | base64 | tee alice.secret | tidemark users add alice
  tidemark users add alice --password-file alice.secret`,
		Args: flags.ExactArgs(1, "one user"),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.setIterations = cmd.Flags().Changed("iterations")
			return f.run(cmd.Context(), env, args[0])
		},
	}
	f.add(c, "SCRAM-SHA-512, and any other that the user has")
	c.Flags().StringVar(&f.passwordFile, "password-file", "", "file whose first line is the password")
	c.Flags().Int32Var(&f.iterations, "iterations", 4096, "SCRAM iteration count, 4096 to 16384; without it, a credential keeps its count")
	c.Flags().BoolVarP(&f.change.Yes, "yes", "y", false, "do not ask for confirmation")
	return c
}

func (f *addFlags) run(ctx context.Context, env command.Env, user string) error {
	h, err := f.named()
	if err != nil {
		return err
	}
	password, err := readPassword(env, f.passwordFile, user)
	if err != nil {
		return err
	}
	if strings.HasPrefix(user, "User:") {
		env.Warnf("the user name includes User:, so its principal will be User:%s", user)
	}
	if text := password.Reveal(); strings.TrimSpace(text) != text {
		env.Warn("the password starts or ends with white space, which is part of it")
	}
	return f.WithAdmin(ctx, env, func(ctx context.Context, admin *ops.Admin) error {
		credentials, others, err := f.existing(ctx, admin, user)
		if err != nil {
			return err
		}
		r := result{User: user, Done: "added", Replaced: len(credentials) > 0}
		if r.Replaced && command.IsTerminal(env.In) { // scripts have never needed --yes here
			if err := f.change.Confirm(ctx, env, "User "+user+" exists. Replace the password?"); err != nil {
				return err
			}
		}
		if !slices.ContainsFunc(credentials, func(c ops.Credential) bool { return c.Mechanism == h }) {
			credentials = append(credentials, ops.Credential{User: user, Mechanism: h, Iterations: f.iterations})
		}
		slices.Reverse(credentials) // SCRAM-SHA-512 first
		if err := r.apply(credentials, func(c ops.Credential) error {
			if f.setIterations {
				c.Iterations = f.iterations
			}
			return admin.SetCredential(ctx, c, password)
		}); err != nil {
			return err
		}
		for _, c := range others {
			env.Warnf("the %v credential of %s keeps its password; omit --mechanism to replace both", c.Mechanism, legible.Line(user))
		}
		return r.print(env, f.Output)
	})
}

func newUsersDelete(env command.Env) *cobra.Command {
	var f credentialFlags
	c := &cobra.Command{Use: "delete USER", Short: "Delete a SCRAM user",
		Long: `Delete a SCRAM user. The nodes close the connections that used a deleted
credential. The user's ACLs, quotas and delegation tokens remain.`,
		Example: "  tidemark users delete alice",
		Args:    flags.ExactArgs(1, "one user"),
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := f.named()
			if err != nil {
				return err
			}
			return f.WithAdmin(cmd.Context(), env, func(ctx context.Context, admin *ops.Admin) error {
				credentials, _, err := f.existing(ctx, admin, args[0])
				if err != nil {
					return err
				}
				if len(credentials) == 0 { // the controller decides, because this broker's metadata may be behind
					credentials = []ops.Credential{{User: args[0], Mechanism: h}}
				}
				if authenticatesWith(admin, credentials[0].Mechanism) { // it may be the command's own, so it goes last
					slices.Reverse(credentials)
				}
				r := result{User: args[0], Done: "deleted"}
				err = r.apply(credentials, func(c ops.Credential) error { return admin.DeleteCredential(ctx, c.User, c.Mechanism) })
				if err != nil {
					return err
				}
				return r.print(env, f.Output)
			})
		}}
	f.add(c, "both")
	return c
}

func authenticatesWith(admin *ops.Admin, h sasl.Hash) bool {
	own, _ := admin.Client().OptValue(kgo.SASL).([]kgosasl.Mechanism)
	return len(own) > 0 && own[0].Name() == h.String()
}

// result is the outcome of a change to a user.
type result struct {
	User       string   `json:"user"`
	Mechanism  string   `json:"mechanism"` // the strongest of Mechanisms
	Mechanisms []string `json:"mechanisms"`
	Done       string   `json:"done"`
	Replaced   bool     `json:"replaced,omitempty"`
}

// apply changes one credential at a time, because a request may name a user only once.
func (r *result) apply(credentials []ops.Credential, do func(ops.Credential) error) error {
	for _, c := range credentials {
		err := do(c)
		_, rejected := errors.AsType[*kerr.Error](err)
		switch {
		case err != nil && len(r.Mechanisms) > 0:
			return fmt.Errorf("user %s: the change succeeded for %s, but failed for %v: %w", legible.Line(r.User), r.Mechanism,
				c.Mechanism, err)
		case rejected:
			return fmt.Errorf("user %s: %w", legible.Line(r.User), err)
		case err != nil:
			return err
		}
		r.Mechanisms = append(r.Mechanisms, c.Mechanism.String())
		slices.Sort(r.Mechanisms)
		r.Mechanism = slices.Max(r.Mechanisms)
	}
	return nil
}

func (r *result) print(env command.Env, format string) error {
	if format == "json" {
		return output.JSON(env.Out, r)
	}
	did := "Added"
	switch {
	case r.Replaced:
		did = "Replaced the password of"
	case r.Done == "deleted":
		did = "Deleted"
	}
	_, err := fmt.Fprintf(env.Out, "%s %s for %s.\n", did, legible.Line(r.User), strings.Join(r.Mechanisms, " and "))
	return err
}
