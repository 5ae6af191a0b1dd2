// This file queries and deletes time series, and lists their metrics.

package rasputin

import (
	"cmp"
	"context"
	"time"

	tsv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/timeseries/v1"
)

// Query says which cells of a metric to add up. Only Metric is required.
type Query struct {
	// Metric is the name of the metric.
	Metric string
	// Where has conditions that a series must all meet.
	Where []LabelCondition
	// From and To bound the beginnings of the cells, and To is exclusive. The zero time is no
	// bound.
	From, To time.Time
	// Step is the length of a point. With 0 there is one step.
	Step time.Duration
	// Quantiles are computed for each point, and lie between 0 and 1.
	Quantiles []float64
	// GroupBy names labels. Series that agree in them form a group.
	GroupBy []string
	// WithBuckets makes the points include their buckets.
	WithBuckets bool
}

// LabelCondition is a condition on one label. A missing label has the empty value.
type LabelCondition struct {
	// Label is the name of the label.
	Label string
	// Values are those of which the label must have one.
	Values []string
	// Negated means that it must have none of them instead.
	Negated bool
}

type labelPattern struct {
	label, pattern string
	negated        bool
}

// WhereMatches adds a condition to a query or a deletion of series: the whole value of the label
// must match a regular expression of RE2. It may be given several times.
func WhereMatches(label, pattern string) Option {
	return labelPattern{label, pattern, false}.option("WhereMatches")
}

// WhereNotMatches is the opposite of [WhereMatches].
func WhereNotMatches(label, pattern string) Option {
	return labelPattern{label, pattern, true}.option("WhereNotMatches")
}

func (p labelPattern) option(name string) Option {
	return Option{name, patternOption, nil, func(s *settings) { s.patterns = append(s.patterns, p) }}
}

// Point has the values of one group in one step.
type Point struct {
	Histogram
	// Labels are those of [Query.GroupBy] that the group has.
	Labels map[string]string
	// Time is the beginning of the step.
	Time time.Time
	// Quantiles are in the order of the query.
	Quantiles []float64
	// QuantileError e means that a quantile with the true value v is off by at most e |v|.
	QuantileError float64
	// QuantileLows and QuantileHighs bound the true value of each quantile.
	QuantileLows, QuantileHighs []float64
	// Total is the sum of the last values of the series, which is the figure for a gauge.
	Total float64
	// TotalSeries counts those series. It is 0 for the counters and histograms of OpenTelemetry.
	TotalSeries uint64
}

// QueryResult is the answer to a query.
type QueryResult struct {
	// Points are those that have values, ordered by group and then by time.
	Points []Point
	// From is that of the query after rounding.
	From time.Time
	// Step is that of the query after rounding.
	Step time.Duration
	// Series and Cells count what was added up.
	Series, Cells uint64
	// Notes tell people what may surprise, such as a label that no series has.
	Notes []string
}

// Query adds up the cells of one metric by group and step. One attempt may take the whole timeout.
// It takes [At], [AtLeast], [WhereMatches] and [WhereNotMatches].
func (t *TimeSeries) Query(ctx context.Context, query Query, options ...Option) (
	QueryResult, error) {
	s, err := t.client.settings(options, "Query", atOption|atLeastOption|patternOption)
	request, queryErr := query.request(s.patterns)
	if err := cmp.Or(err, queryErr); err != nil {
		return QueryResult{}, err
	}
	request.Collection, request.At, request.AtLeastVersion = t.collection, s.at, s.atLeast
	s.plan.attemptTimeout = s.plan.timeout
	var result QueryResult
	err = t.client.run(ctx, s.plan, func(ctx context.Context, l link) *failure {
		result = QueryResult{}
		return readStream(ctx, l, tsv1.TimeseriesService_Query_FullMethodName, request, result.add)
	})
	if err != nil {
		return QueryResult{}, err
	}
	return result, nil
}

func (q Query) request(patterns []labelPattern) (*tsv1.QueryRequest, error) {
	from, fromErr := unixMilliseconds("the beginning of the query", q.From)
	to, toErr := nonZeroMilliseconds("the end of the query", q.To)
	request := &tsv1.QueryRequest{Metric: q.Metric, FromMs: from, ToMs: to, GroupBy: q.GroupBy,
		StepMs: milliseconds(q.Step), Quantiles: q.Quantiles, WithBuckets: q.WithBuckets,
		Conditions: encodeLabelConditions(q.Where, patterns)}
	return request, cmp.Or(fromErr, toErr, checkNotNegative("the step", q.Step))
}

func encodeLabelConditions(where []LabelCondition, patterns []labelPattern) []*tsv1.Condition {
	all := make([]*tsv1.Condition, len(where))
	for i, c := range where {
		all[i] = &tsv1.Condition{Label: c.Label, Values: c.Values, Negated: c.Negated}
	}
	for _, p := range patterns {
		all = append(all, &tsv1.Condition{Label: p.label, Pattern: p.pattern, Negated: p.negated})
	}
	return all
}

func (r *QueryResult) add(page *tsv1.QueryResponse) bool {
	r.From, r.Step = timeOf(page.FromMs), durationOf(page.StepMs)
	r.Series, r.Cells = page.Series, page.Cells
	r.Notes = append(r.Notes, page.Notes...)
	for _, p := range page.Points {
		r.Points = append(r.Points, Point{Histogram: histogramOf(p.Histogram), Labels: p.Labels,
			Time: timeOf(p.TimeMs), Quantiles: p.Quantiles, QuantileError: p.Error,
			QuantileLows: p.QuantileLows, QuantileHighs: p.QuantileHighs, Total: p.Total,
			TotalSeries: p.TotalSeries})
	}
	return true
}

// SeriesDeletion says which series to delete.
type SeriesDeletion struct {
	// Metric is the name of their metric.
	Metric string
	// Where has conditions that a series must all meet. Without any, the whole metric goes.
	Where []LabelCondition
	// DryRun only counts the series.
	DryRun bool
}

// DeletedSeries counts what was deleted, without portions whose answers were lost.
type DeletedSeries struct {
	// Series and Cells are the counts. A dry run counts no cells.
	Series, Cells uint64
}

// DeleteSeries deletes series with all their cells, in portions that each have the timeout. After
// any error some may be gone, and the call is safe to repeat. It takes [WhereMatches] and
// [WhereNotMatches].
func (t *TimeSeries) DeleteSeries(ctx context.Context, which SeriesDeletion, options ...Option) (
	DeletedSeries, error) {
	var deleted DeletedSeries
	s, err := t.client.settings(options, "DeleteSeries", patternOption)
	if err != nil {
		return deleted, err
	}
	s.plan.write = !which.DryRun
	request := &tsv1.DeleteSeriesRequest{Collection: t.collection, Metric: which.Metric,
		Conditions: encodeLabelConditions(which.Where, s.patterns), DryRun: which.DryRun}
	for {
		var portion tsv1.DeleteSeriesResponse
		err := t.client.call(ctx, s.plan, tsv1.TimeseriesService_DeleteSeries_FullMethodName,
			request, &portion)
		if err != nil {
			return deleted, err
		}
		deleted.Series += portion.Series
		deleted.Cells += portion.Cells
		if request.PageToken = portion.NextPageToken; len(request.PageToken) == 0 {
			return deleted, nil
		}
	}
}

// MetricList counts the series of metrics.
type MetricList struct {
	// Metrics are those with most series, most first.
	Metrics []MetricInfo
	// Series is the number of all that were counted.
	Series uint64
	// Incomplete says that there were too many. A longer prefix shows the others.
	Incomplete bool
}

// MetricInfo counts the series of one metric.
type MetricInfo struct {
	// Metric is the name of the metric.
	Metric string
	// Series is the number of its series.
	Series uint64
	// LabelValues has the number of different values for the ten labels with most.
	LabelValues map[string]uint64
}

// ListMetrics counts the series of the metrics whose names begin with prefix.
func (t *TimeSeries) ListMetrics(ctx context.Context, prefix string, options ...Option) (
	MetricList, error) {
	s, err := t.client.settings(options, "ListMetrics", 0)
	if err != nil {
		return MetricList{}, err
	}
	var response tsv1.ListMetricsResponse
	err = t.client.call(ctx, s.plan.patient(), tsv1.TimeseriesService_ListMetrics_FullMethodName,
		&tsv1.ListMetricsRequest{Collection: t.collection, Prefix: prefix}, &response)
	list := MetricList{Series: response.Series, Incomplete: response.Incomplete}
	for _, m := range response.Metrics {
		info := MetricInfo{Metric: m.Metric, Series: m.Series, LabelValues: map[string]uint64{}}
		for _, label := range m.Labels {
			info.LabelValues[label.Label] = label.Values
		}
		list.Metrics = append(list.Metrics, info)
	}
	return list, err
}
