package diagnose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"tidemark/internal/cli/client"
	"tidemark/internal/cli/command"
	"tidemark/internal/cli/output"
	"tidemark/internal/diagnosis/incident"
	"tidemark/internal/explain"
	"tidemark/internal/legible"
	"tidemark/internal/peer"
)

// showIncidents is explain --since.
func (f *explainFlags) showIncidents(ctx context.Context, env command.Env) error {
	if f.since == "" {
		return command.Usagef("--since requires a duration such as 12h, or a time")
	}
	if err := normalizeSince(env, &f.since); err != nil {
		return err
	}
	return f.Repeat(ctx, env, func(ctx context.Context) error {
		r, err := f.incidents(ctx)
		if err != nil {
			return err
		}
		if f.Output == "json" {
			return output.JSON(env.Out, r)
		}
		return printIncidents(env.Out, r)
	})
}

func (f *explainFlags) incidents(ctx context.Context) (r incident.Report, err error) {
	ctx, cancel := context.WithTimeout(ctx, client.StateTimeout)
	defer cancel()
	err = f.GetJSON(ctx, "/v1/incidents?"+url.Values{"since": {f.since}}.Encode(), &r)
	var status *client.StatusError
	if errors.Is(err, peer.ErrStatusUnsupported) || errors.As(err, &status) && status.Code == http.StatusNotFound {
		return r, errors.New("this node keeps no incidents; query a node that runs Tidemark 0.5 or later")
	}
	if flags := f.ConnectionFlags(); flags != "" {
		for i := range r.Incidents {
			a := explain.Answer{Findings: []explain.Finding{r.Incidents[i].Cause}}
			useConnection(&a, flags)
			r.Incidents[i].Cause = a.Findings[0]
		}
	}
	return r, err
}

func printIncidents(w io.Writer, r incident.Report) error {
	var b strings.Builder
	local := func(t time.Time) string { return t.Local().Format(time.DateTime) }
	output.Printf(&b, "Since %s: %s\n", local(r.Since), r.Sentence)
	for _, in := range r.Incidents {
		output.Printf(&b, "\nIncident %s, %s: %s\n", in.ID, in.Severity, in.Span(r.At, local))
		for _, h := range in.Harm {
			if h.Sentence != in.Cause.Sentence && h.Kind != incident.OtherHarm {
				output.Printf(&b, "  Harm: %s\n", h.Sentence)
			}
		}
		f := in.Cause
		output.Printf(&b, "  Cause: %s\n    %s: %s %s\n", f.Sentence, f.Code, f.Culprit.Kind, f.Culprit.ID)
		if f.Advice != "" && in.End == nil { // the remedy for a problem that has ended could do harm
			output.Printf(&b, "    %s\n", f.Advice)
		}
		if f.Command != "" && in.End == nil {
			output.Printf(&b, "    $ %s\n", f.Command)
		}
		if text := evidenceText(f.Evidence); text != "" {
			output.Printf(&b, "    %s\n", text)
		}
		for _, other := range in.OtherFindings {
			output.Printf(&b, "  Also: %s\n", other.Sentence)
		}
	}
	if len(r.Unobserved)+len(r.Unknown) > 0 {
		fmt.Fprintln(&b)
	}
	for _, p := range r.Unobserved {
		output.Printf(&b, "Not observed: %s to %s\n", local(p.From), local(p.To))
	}
	for _, u := range r.Unknown {
		output.Printf(&b, "Unknown: %s\n", u)
	}
	_, err := io.WriteString(legible.NewWriter(w), b.String())
	return err
}
