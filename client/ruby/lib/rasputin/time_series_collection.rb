# frozen_string_literal: true

# This file defines the calls on the metrics of a collection of the type timeseries.

module Rasputin
  # The metrics of one collection. It is made by {Client#time_series}, and is thread-safe. Each
  # method takes +timeout+, the seconds for a call with all its attempts.
  class TimeSeriesCollection
    # @return [String] the name of the collection
    attr_reader :name

    # @api private
    def initialize(transport, name)
      @transport = transport
      @name = Internal::Arguments.text(name, "collection").freeze
    end

    # Adds values to one series.
    # @example
    #   metrics.record("latency", [12, 20, 31], labels: { host: "web1" })
    # @param values [Numeric, Array<Numeric>, Histogram] single values, or ones that are counted
    # @param time [Time, nil] the time of the values; the default is now, by the cluster's clock
    # @param quorum [Boolean] rules out a leader-only acknowledgement
    # @return [RecordResult] a result that names a refused cell, which is not an error
    def record(metric, values, labels: {}, time: nil, quorum: false, timeout: nil)
      record_all([{ metric:, values:, labels:, time: }], quorum:, timeout:)
    end

    # Adds values to up to 1,024 series in one call.
    # @param cells [Array<Hash>] each has +:metric+ and +:values+, and perhaps +:labels+ and +:time+
    # @return [RecordResult]
    def record_all(cells, quorum: false, timeout: nil)
      Internal::Arguments.list(cells, "cells")
      fields = { collection: name, durability: Internal::Arguments.durability(quorum),
                 cells: cells.map { |cell| Internal::SeriesMessages.cell(**cell) } }
      Internal::SeriesMessages.recorded(@transport.write(rpc(:record), fields, timeout))
    end

    # Adds up the values of a metric by group and step.
    # @example
    #   metrics.query("latency", where: { host: %w[web1 web2] }, step: 60, quantiles: [0.99])
    # @param where [Hash] each of these labels has this value, or one of these values; with a Hash,
    #   its whole value matches the +:pattern+, a String in the syntax of RE2
    # @param where_not [Hash] each of these labels has none of these values
    # @param from [Time, nil] leaves out the cells that begin earlier
    # @param to [Time, nil] leaves out the cells that begin then or later
    # @param step [Numeric, nil] the seconds of a step; the default is one step
    # @param quantiles [Array<Numeric>] the quantiles to compute, each from 0 to 1
    # @param group_by [Array<String, Symbol>] series that agree in these labels form a group
    # @param buckets [Boolean] lets the histograms have their buckets
    # @param at [Integer, nil] see {Client#get}, also for +at_least_version+
    # @return [QueryResult]
    def query(metric, where: {}, where_not: {}, from: nil, to: nil, step: nil, quantiles: [],
              group_by: [], buckets: false, at: nil, at_least_version: nil, timeout: nil)
      fields = { collection: name, with_buckets: Internal::Arguments.flag(buckets, "buckets"),
                 **Internal::SeriesMessages.selection(metric, where, where_not),
                 **Internal::SeriesMessages.steps(from, to, step, quantiles, group_by),
                 **Internal::Operations.reading(at, nil, false, at_least_version) }
      Internal::SeriesMessages.answer(pages_of_query(fields, @transport.timeout(timeout)))
    end

    # Reads cells as they are stored, in the order of series and time.
    # @param prefix [String] selects the metrics whose names begin so
    # @param at [Integer, nil] reads at the version of a snapshot, so that no roll-up hides values
    # @yieldparam cell [Cell]
    # @return [Cursor<Cell>, nil] a cursor, unless a block is given
    def scan(prefix: "", at: nil, timeout: nil, &block)
      fields = { at: Internal::Arguments.version(at, "at"), **selection(prefix) }
      timeout = @transport.timeout(timeout)
      Internal::Pages.cursor(@transport, block) do |page_token, scope|
        page = @transport.call(rpc(:scan), { page_token:, **fields }, timeout, scope:)
        [page.cells.map { |cell| Internal::SeriesMessages.stored(cell) }, page.next_page_token]
      end
    end

    # Counts the series of the metrics whose names begin with the prefix.
    # @return [MetricList]
    def metrics(prefix: "", timeout: nil)
      Internal::SeriesMessages.list(@transport.call(rpc(:list_metrics), selection(prefix), timeout))
    end

    # Deletes series with all their cells, in portions that each have the timeout. After any error
    # some may be gone, and the call is safe to repeat.
    # @param where [Hash] see {#query}, also for +where_not+; without both, the whole metric goes
    # @param dry_run [Boolean] only counts the series
    # @return [DeletedSeries]
    def delete_series(metric, where: {}, where_not: {}, dry_run: false, timeout: nil, &block)
      Internal::Arguments.no_block(block)
      fields = { collection: name, dry_run: Internal::Arguments.flag(dry_run, "dry_run"),
                 **Internal::SeriesMessages.selection(metric, where, where_not) }
      portions = []
      until fields[:page_token]&.empty?
        portions << @transport.call(rpc(:delete_series), fields, timeout, write: !dry_run)
        fields[:page_token] = portions.last.next_page_token
      end
      DeletedSeries.new(series: portions.sum(&:series), cells: portions.sum(&:cells))
    end

    # @return [String] the names of the class and of the collection
    def inspect = "#<#{self.class.name} #{name}>"

    private

    def rpc(method) = Internal::Api::TIMESERIES[method]

    def selection(prefix) = { collection: name, prefix: Internal::Arguments.text(prefix, "prefix") }

    # A query that breaks begins again, and has the whole timeout for one attempt.
    def pages_of_query(fields, timeout)
      request = rpc(:query).encode(fields)
      @transport.run(@transport.attempts(timeout), nil, timeout) do |attempt|
        pages = []
        failure = attempt.each_response(rpc(:query), request) { |page| pages << page }
        failure || (pages.empty? ? Internal::Failure.broken : pages)
      end
    end
  end
end
