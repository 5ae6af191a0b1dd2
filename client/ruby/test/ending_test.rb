# frozen_string_literal: true

# Checks that interrupts and closing end calls and threads [L-2].

require_relative "node_case"

module Rasputin
  # The node counts the calls that its clients have ended.
  class EndingTest < NodeCase
    def test_a_raise_or_a_kill_ends_the_call_and_releases_its_number
      [->(thread) { thread.raise(IOError) }, :kill.to_proc].each do |interrupt|
        thread = hanging { @client.set("hang", "v") }
        assert_grows("ended") { interrupt.call(thread) }
        eventually { !thread.alive? }
        GC.start
        @client.set("k", "v")
        assert_equal 0, count("unacknowledged")
      end
    end

    def test_timeouts_at_any_moment_leave_the_client_working
      storm = lambda do
        (1..200).each do |round|
          Timeout.timeout(0.00002 * round) { loop { @client.set("k", "v") } }
        rescue Timeout::Error
          GC.start if (round % 100).zero?
        end
      end
      Thread.new { storm.call }.tap { storm.call }.join
      assert_equal "v", @client.get("k").value
    end

    def test_an_interrupt_that_the_user_defers_lets_the_call_go_on
      thread = hanging { Thread.handle_interrupt(IOError => :never) { @client.get("hang") } }
      assert_grows("hung") { thread.raise(IOError) }
      assert_predicate thread, :alive?
      @client.close
      assert_raises(IOError) { thread.join }
    end

    def test_an_interrupted_transaction_does_not_run_again
      runs = 0
      thread = hanging do
        @client.transaction do |txn|
          runs += 1
          %w[k hang].each { |key| txn.get(key) }
        end
      end
      thread.raise(IOError)
      assert_raises(IOError) { thread.join }
      assert_equal 1, runs
    end

    def test_a_subscription_goes_on_after_a_timeout
      cursor = @client.subscribe(prefix: "hang")
      mark = cursor.next.complete_to
      assert_grows("ended") do
        assert_raises(Timeout::Error) { Timeout.timeout(0.1) { cursor.next } }
      end
      assert_equal mark + 1, cursor.next.complete_to
    end

    def test_timeouts_at_any_moment_leave_no_gap_in_a_cursor
      cursor = @client.subscribe
      marks = []
      (1..).each do |round|
        Timeout.timeout(0.0002 * round) { cursor.peek }
        break if (marks << cursor.next).size == 20
      rescue Timeout::Error
        next
      end
      assert_equal (1..20).to_a, marks.map(&:complete_to)
    end

    def test_break_ends_a_subscription
      assert_grows("ended") { @client.subscribe(prefix: "hang") { break } }
    end

    def test_another_thread_closes_a_cursor
      cursor = @client.subscribe(prefix: "hang", after_version: 1)
      reader = hanging { cursor.to_a }
      assert_grows("ended") { cursor.close }
      assert_operator reader.value.size, :<=, 1
    end

    def test_an_interrupt_without_an_exception_cancels_a_pipeline
      future = nil
      thread = hanging { @client.pipeline { |pipeline| (future = pipeline.set("hang", "v")).wait } }
      assert_grows("ended") { thread.kill.join }
      assert_kind_of OutcomeUnknownError, future.error
    end

    def test_an_interrupted_upload_is_aborted
      thread = hanging { @client.objects("o").put("hang", "x" * (2 << 20)) }
      assert_grows("aborted") { thread.kill.join }
    end

    def test_closing_ends_all_calls_and_threads
      lease = @client.grant_lease(60)
      pipeline = @client.pipeline
      future = assert_grows("hung") { pipeline.get("hang") }
      write = hanging { @client.set("hang", "v") }
      reads = [hanging { @client.get("hang") }, hanging { @client.subscribe(prefix: "hang").to_a }]
      assert_raises(IOError) { @client.use { raise IOError } }
      @observer.close
      assert_raises(OutcomeUnknownError) { write.join }
      reads.each { |thread| assert_raises(ClosedError) { thread.join } }
      assert_raises(ClosedError) { future.value }
      assert_raises(ClosedError) { pipeline.get("k") }
      assert_predicate lease, :lost?
      eventually { Thread.list.none? { |thread| thread.name&.start_with?("rasputin") } }
    end
  end
end
