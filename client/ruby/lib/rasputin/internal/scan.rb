# frozen_string_literal: true

# This file reads the pages of a scan, one ahead of its reader [L-8].

module Rasputin
  module Internal
    # A source for a Pass.
    class Scan
      PAGE_ROWS = 1000
      PAGE_BYTES = 4 << 20
      HOLD_MS = 600_000
      PROLONG_AFTER = 60

      # The rows of one call. The scan goes on from resume, and has ended if that is empty.
      Page = Struct.new(:rows, :resume, :bytes)

      # Checks the arguments that are not fields of each request.
      def self.options(fields, limit, page_size, snapshot)
        if snapshot && fields.slice(:at, :staleness_max_ms, :at_least_version).any?
          Arguments.refuse("snapshot excludes at, max_staleness and at_least_version")
        end
        { limit: Arguments.number(limit, "limit"), snapshot:,
          page_size: [Arguments.number(page_size, "page_size", 1), PAGE_ROWS].compact.min }
      end

      attr_reader :version

      def initialize(transport, scope, fields, timeout, limit:, page_size: PAGE_ROWS,
                     snapshot: false)
        @transport = transport
        @scope = scope
        @fields = fields
        @timeout = timeout
        @page_size = page_size
        @snapshot = snapshot
        @version = fields[:at]
        @rest = fields.slice(:start, :end)
        @moving = fields[:reverse] ? :end : :start
        @left = limit || Float::INFINITY
        @ended = @left.zero? || Interval.empty?(*@rest.values)
        @ahead = @held_at = @covered = nil
      end

      def fetch
        return if @ended

        page = take_page
        @left -= page.rows.size
        @rest[@moving] = page.resume
        @ended = @left.zero? || page.resume.empty? || Interval.empty?(*@rest.values)
        @ahead = Task.new("scan") { read_page } unless @ended
        page.rows
      end

      # Tells whether a single response has read all these keys, and so at one instant.
      def read_at_once?(start, stop)
        first, last = @covered
        !first.nil? && first <= start && (last.empty? || (!stop.empty? && stop <= last))
      end

      private

      # An interrupt leaves the page under way, but an error is reported only once.
      def take_page
        return read_page unless @ahead

        @ahead.join
        @ahead.tap { @ahead = nil }.value
      end

      def read_page
        hold if @snapshot && (@held_at.nil? || Clock.now - @held_at >= PROLONG_AFTER)
        limit = [@page_size, @left].min
        request = Api::KV[:scan].encode({ **@fields, **@rest, limit:, at: @version })
        @transport.run(@transport.attempts(@timeout), @scope) do |attempt|
          collect(attempt, request, limit)
        end
      end

      def hold
        asked_at = Clock.now
        fields = { intervals: [@fields.slice(:collection, :start, :end)], at: @version,
                   hold_ms: HOLD_MS }
        @version = @transport.call(Api::TXN[:snapshot], fields, @timeout, scope: @scope).version
        @held_at = asked_at
      end

      # A call that breaks after some progress counts as a page, because the next one continues it.
      def collect(attempt, request, limit)
        page = Page.new([], nil, 0)
        failure = attempt.each_response(Api::KV[:scan], request) do |response|
          add(page, response)
          return page if page.bytes >= PAGE_BYTES
        end
        return partial(page, failure, attempt) if failure

        page.resume = "".b if page.rows.size < limit
        page
      end

      def partial(page, failure, attempt)
        return failure if page.resume.nil?

        @transport.move_on(attempt.connection) if failure.move_on?
        page
      end

      def add(page, response)
        keys_only = @fields[:keys_only]
        @covered = @covered ? [] : [response.covered&.start, response.covered&.end]
        return pass(page, response.resume_key) if response.rows.empty?

        response.to_h[:rows].each do |row|
          entry = KeyMessages.entry(row, row[:key], keys_only)
          page.rows << entry
          page.bytes += entry.key.bytesize + (entry.value&.bytesize || 0)
        end
        last = page.rows.last.key
        page.resume = @fields[:reverse] ? last : Interval.after(last)
      end

      # A response without rows says how far the node has come among absent keys.
      def pass(page, key)
        reached = page.resume || @rest[@moving]
        further = @fields[:reverse] ? !key.empty? && !Interval.empty?(key, reached) : key > reached
        page.resume = key if further
      end
    end
  end
end
