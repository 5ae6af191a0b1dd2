# frozen_string_literal: true

# This file defines the results of calls on time series.

module Rasputin
  # The result of recording cells.
  # @!attribute [r] version
  #   @return [Integer] the version at which all cells were recorded
  # @!attribute [r] refusals
  #   @return [Array<Refusal>] the cells that were left out; all others count
  # @!method early?
  #   @return [Boolean] whether only the leader has some cells so far
  class RecordResult < Value
    fields :version, :refusals, :early?

    # The +cells+ with these indexes were left out. The +reason+ is +:too_old+, +:in_future+,
    # +:too_many_series+ or +:unknown+, and the +message+ says what to do.
    class Refusal < Value
      fields :reason, :cells, :message
    end
  end

  # A set of values, with their +count+, +sum+, +min+, +max+ and the +last+ one.
  # @!attribute [r] last_time
  #   @return [Time, nil] the time of the last value
  # @!attribute [r] buckets
  #   @return [Hash{Integer => Integer}] the count in each bucket, numbered as the API says
  # @!attribute [r] buckets_joined
  #   @return [Integer] how many of the finest buckets count as one
  class Histogram < Value
    fields :count, :sum, :min, :max, :last, :last_time, :buckets, :buckets_joined
  end

  # Results with a +histogram+ show its figures as their own.
  module HistogramFigures
    # @return [Integer] the number of values
    def count = histogram.count

    # @return [Float] the sum of the values
    def sum = histogram.sum

    # @return [Float] the least value
    def min = histogram.min

    # @return [Float] the greatest value
    def max = histogram.max

    # @return [Float] the latest value
    def last = histogram.last
  end

  # The values of one group in one step of a query.
  # @!attribute [r] labels
  #   @return [Hash{String => String}] the labels of +group_by+ that the group has
  # @!attribute [r] time
  #   @return [Time] the beginning of the step
  # @!attribute [r] histogram
  #   @return [Histogram] the values
  # @!attribute [r] quantiles
  #   @return [Array<Float>] the quantiles, in the order in which they were asked for
  # @!attribute [r] error
  #   @return [Float] a quantile with the true value v is off by at most error * v.abs
  # @!attribute [r] quantile_lows
  #   @return [Array<Float>] the true value of each quantile is not below these
  # @!attribute [r] quantile_highs
  #   @return [Array<Float>] it is not above these
  # @!attribute [r] total
  #   @return [Float, nil] the figure for a gauge: the sum of the last values of the series
  # @!attribute [r] total_series
  #   @return [Integer] how many these are; 0 for the counters and histograms of OpenTelemetry
  class Point < Value
    include HistogramFigures
    fields :labels, :time, :histogram, :quantiles, :error, :quantile_lows, :quantile_highs, :total,
           :total_series

    # The bounds and the total may be left out.
    def self.new(quantile_lows: [], quantile_highs: [], total: nil, total_series: 0, **) = super
  end

  # The answer to a query.
  # @!attribute [r] points
  #   @return [Array<Point>] the points that have values, by group and then by time
  # @!attribute [r] from
  #   @return [Time] the beginning after rounding
  # @!attribute [r] step
  #   @return [Float, nil] the seconds of a step after rounding, or nil for one step
  # @!attribute [r] series
  #   @return [Integer] how many series met the conditions
  # @!attribute [r] cells
  #   @return [Integer] how many cells were added up
  # @!attribute [r] notes
  #   @return [Array<String>] what may surprise, such as a label that no series has
  class QueryResult < Value
    fields :points, :from, :step, :series, :cells, :notes

    # The notes may be left out.
    def self.new(notes: [], **) = super
  end

  # Counts the deleted +series+ and their +cells+, without portions whose answers were lost.
  class DeletedSeries < Value
    fields :series, :cells
  end

  # A stored cell: the +histogram+ of the +metric+ with these +labels+, in the interval that begins
  # at +time+ and belongs to the +level+.
  class Cell < Value
    include HistogramFigures
    fields :metric, :labels, :time, :level, :histogram
  end

  # The metrics of a collection.
  # @!attribute [r] metrics
  #   @return [Array<Metric>] the metrics with most series, most first
  # @!attribute [r] series
  #   @return [Integer] how many series were counted
  # @!method incomplete?
  #   @return [Boolean] whether there were too many; a longer prefix shows the others
  class MetricList < Value
    fields :metrics, :series, :incomplete?

    # The +metric+ has this many +series+. The Hash +labels+ counts the values of up to ten labels.
    class Metric < Value
      fields :metric, :series, :labels
    end
  end
end
