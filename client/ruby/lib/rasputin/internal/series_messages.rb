# frozen_string_literal: true

# This file converts between the arguments and results of time series and their messages.

module Rasputin
  module Internal
    # TimeSeriesCollection uses it.
    module SeriesMessages
      module_function

      def cell(metric:, values:, labels: {}, time: nil)
        counted = values.is_a?(Histogram)
        { metric: Arguments.text(metric, "metric"), labels: Arguments.texts(labels, "labels"),
          time_ms: Arguments.time(time, "time"), histogram: (histogram_fields(values) if counted),
          values: (floats(values, "values") unless counted) }
      end

      def floats(given, name)
        Array(given).map do |number|
          number.is_a?(Numeric) ? number.to_f : Arguments.wrong_type(name, "numbers", number)
        end
      end

      def histogram_fields(histogram)
        buckets = histogram.buckets.sort
        { **histogram.to_h.slice(:count, :sum, :min, :max, :last, :buckets_joined),
          buckets: buckets.map(&:first), counts: buckets.map(&:last) }
      end

      def selection(metric, where, where_not)
        { metric: Arguments.text(metric, "metric"),
          conditions: conditions(where, "where") + conditions(where_not, "where_not") }
      end

      def conditions(given, name)
        negated = name == "where_not"
        Arguments.pairs(Arguments.required(given, name), name).map do |label, values|
          { label: Arguments.text(label, "a label"), negated:, **wanted(values) }
        end
      end

      def wanted(given)
        case given
        in { pattern:, **nil } then { pattern: Arguments.text(pattern, "pattern") }
        in nil | Hash then Arguments.wrong_type("a condition", "values or { pattern: }", given)
        else { values: texts(given, "a value") }
        end
      end

      def texts(given, name) = Array(given).map { |one| Arguments.text(one, name) }

      def steps(from, to, step, quantiles, group_by)
        { group_by: texts(group_by, "group_by"),
          from_ms: Arguments.time(from, "from", 0), to_ms: Arguments.time(to, "to"),
          step_ms: Arguments.milliseconds(step, "step"), quantiles: floats(quantiles, "quantiles") }
      end

      def recorded(response)
        refusals = response.refusals.map do |refusal|
          reason = refusal.reason.to_s[/\AREFUSAL_REASON_(\w+)/, 1]&.downcase&.to_sym
          RecordResult::Refusal.new(reason: reason || :unknown, cells: refusal.cells.to_a,
                                    message: refusal.message)
        end
        RecordResult.new(version: response.version, refusals:, early: response.early)
      end

      def answer(pages)
        first = pages.first
        QueryResult.new(points: pages.flat_map { |page| page.points.map { |one| point(one) } },
                        from: Clock.time_at(first.from_ms), notes: notes(pages),
                        step: first.step_ms.nonzero?&.fdiv(1000),
                        series: pages.map(&:series).max, cells: pages.map(&:cells).max)
      end

      def notes(pages) = pages.flat_map { |page| page.notes.to_a }

      def point(point)
        Point.new(labels: labels(point), time: Clock.time_at(point.time_ms), error: point.error,
                  histogram: histogram(point.histogram), quantiles: point.quantiles.to_a,
                  quantile_lows: point.quantile_lows.to_a, total_series: point.total_series,
                  quantile_highs: point.quantile_highs.to_a,
                  total: (point.total unless point.total_series.zero?))
      end

      def stored(cell)
        Cell.new(metric: cell.metric, labels: labels(cell), time: Clock.time_at(cell.time_ms),
                 level: cell.level, histogram: histogram(cell.histogram))
      end

      def labels(message) = message.labels.to_h.transform_values(&:freeze)

      def histogram(message)
        message ||= Api.message("rasputin.timeseries.v1.Histogram").new
        Histogram.new(count: message.count, sum: message.sum, min: message.min, max: message.max,
                      last: message.last, buckets_joined: [message.buckets_joined, 1].max,
                      last_time: message.last_time_ms.nonzero?&.then { |ms| Clock.time_at(ms) },
                      buckets: message.buckets.to_a.zip(message.counts.to_a).to_h)
      end

      def list(response)
        metrics = response.metrics.map do |one|
          labels = one.labels.to_a.to_h { |label| [label.label, label.values] }
          MetricList::Metric.new(metric: one.metric, series: one.series, labels:)
        end
        MetricList.new(metrics:, series: response.series, incomplete: response.incomplete)
      end
    end
  end
end
