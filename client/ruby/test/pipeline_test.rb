# frozen_string_literal: true

# Checks the order of a pipeline's keys [L-38], and that none of its errors is lost [L-39].

require_relative "node_case"

module Rasputin
  # The shared scenarios have the usual cases.
  class PipelineTest < NodeCase
    def test_a_flush_raises_each_unread_error_once
      @client.pipeline do |pipeline|
        futures = %w[a b c].map { |key| pipeline.set(key, "refused") }.each(&:wait)
        assert_kind_of QuotaExceededError, futures.first.error
        assert_match(/errors: 1\)\z/, assert_raises(QuotaExceededError) { pipeline.flush }.message)
        assert_raises(QuotaExceededError) { futures.last.value }
        pipeline.flush.set("a", "v").value
        pipeline.set("a", "refused")
        assert_raises(QuotaExceededError) { pipeline.flush }
      end
    end

    def test_an_unknown_outcome_comes_first_and_bars_its_key
      pipeline = @client.pipeline
      { "a" => "refused", "b" => "lost" }.each { |key, value| pipeline.set(key, value).wait }
      assert_raises(OutcomeUnknownError) { pipeline.flush }
      assert_raises(FailedPreconditionError) { pipeline.get("b", collection: "default").value }
      assert_nil pipeline.get("b", collection: "other").value
    end

    def test_a_block_that_raises_keeps_its_error_and_logs_that_of_the_pipeline
      failing = ->(pipeline) { pipeline.set("a", "refused").wait.then { raise IOError } }
      [-> { @client.pipeline(&failing) },
       -> { Client.open(endpoint) { failing.call(_1.pipeline) } }].each do |block|
        assert_output("", /nobody has read.*RESOURCE_EXHAUSTED/) { assert_raises(IOError, &block) }
      end
    end

    def test_a_client_is_closed_although_it_reports_an_error
      @client.pipeline.set("a", "refused")
      assert_raises(QuotaExceededError) { @client.close }
      assert_predicate @client, :closed?
    end

    def test_a_write_that_times_out_while_it_waits_fails_only_what_is_behind_it
      pipeline = @client.pipeline
      first = assert_grows("hung") { pipeline.set("hang", "v") }
      before = pipeline.get("hang")
      late = pipeline.delete("hang", timeout: 0.5)
      assert_raises(FailedPreconditionError) { pipeline.get("hang").value }
      assert_kind_of DeadlineExceededError, late.error
      pipeline.cancel
      assert_equal [OutcomeUnknownError, ClosedError], [first, before].map { _1.error.class }
    end

    def test_a_busy_key_outlasts_the_timeout_while_it_advances
      @client.pipeline do |pipeline|
        pipeline.get("k").value
        writes = Array.new(30) { pipeline.set("k", "slow", timeout: 1) }
        reads = Array.new(2) { pipeline.get("k", timeout: 1) }
        assert_empty (writes + reads).filter_map(&:error)
      end
    end

    def test_unread_errors_beyond_those_that_are_kept_still_count
      unread = Internal::UnreadErrors.new
      owners = Array.new(5000) { Internal::UnreadErrors::Owner.new }
      owners.each { |owner| unread.add(owner, Error.new("failed")) }
      owners.first(4990).each { |owner| unread.read(owner) }
      assert_equal ["failed (further unread errors: 9)", nil], [unread.take.message, unread.take]
    end
  end
end
