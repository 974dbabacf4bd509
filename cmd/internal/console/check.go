package console

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/admin/checklist"
)

func loadCheck(ctx context.Context, clients *pool) (report checklist.Report, err error) {
	survey, err := beginSurvey(ctx, clients)
	if err != nil {
		return report, err
	}
	err = clients.with(ctx, func(cl *kgo.Client) error {
		report = survey.Check(ctx, cl)
		return nil
	})
	return report, err
}
