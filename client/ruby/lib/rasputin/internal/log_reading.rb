# frozen_string_literal: true

# This file reads one partition over as many streams as it takes.

module Rasputin
  module Internal
    # A source for a Pass. It keeps its limit, and without follow the end that it saw first.
    class LogReading
      def initialize(transport, scope, fields, start, timeout)
        @feed = Feed.new(transport, scope, Api::LOG[:read], timeout)
        @fields = fields
        @start = start
        @next = @until = nil
        @history = ""
      end

      def fetch
        return if @fields[:limit]&.zero? || (@next && @next >= @until)

        first = false
        response = @feed.read { request.tap { first = true } }
        @feed.served unless first
        @until ||= end_after(response)
        # A resumed stream goes too far if it has begun behind trimmed records.
        records = response.batches.to_a.flat_map { |batch| LogMessages.records_of(batch) }
                          .take_while { |record| record.offset < @until }
        move_behind(response)
        records
      end

      private

      def move_behind(response)
        @next = response.next_offset
        @history = response.history unless response.history.empty?
      end

      # "From the end" must not begin again at another node, which would skip records.
      def request
        return { **@fields, **@start } unless @next

        { **@fields, from_offset: @next, history: @history,
                     limit: (@until - @next if @until.finite?) }
      end

      def end_after(first)
        by_limit = @fields[:limit] && (first.next_offset + @fields[:limit])
        [by_limit, @fields[:follow] ? Float::INFINITY : first.end_offset].compact.min
      end
    end
  end
end
