# frozen_string_literal: true

# Interrupts calls at each return of a method or a block, and checks that nothing is left behind.

require_relative "node_case"

module Rasputin
  # Ruby looks for interrupts at those returns. Thread#raise respects masks also in its own thread.
  class InterruptsTest < NodeCase
    Stop = Class.new(Exception) # rubocop:disable Lint/InheritException

    def test_a_write_leaves_no_number_call_or_use_of_a_connection
      everywhere { @client.set("k", "v") }
      Thread.new { everywhere { @client.set("k", "v") } }.join
      assert_equal 0, count("unacknowledged")
      assert_empty peek(peek(@client, :transport, :state).scope, :members)
      connections = peek(peek(@client, :transport, :state).connections, :open)
      assert_equal [0], connections.map(&:users)
    end

    def test_the_block_of_a_lease_leaves_no_renewals
      everywhere { @client.grant_lease(60) { nil } }
      assert_no_thread "rasputin-lease"
    end

    def test_the_block_of_a_pipeline_leaves_no_thread
      everywhere { @client.pipeline { |pipeline| pipeline.set("k", "v") } }
      assert_no_thread "rasputin-pipeline"
    end

    def test_a_pipeline_waits_for_its_results_after_a_timeout_that_was_rescued
      assert_raises(DeadlineExceededError) do
        @client.pipeline do |pipeline|
          slow = pipeline.get("hang", timeout: 3)
          assert_raises(Timeout::Error) { Timeout.timeout(0.01) { slow.wait } }
        end
      end
    end

    def test_a_kill_outside_of_a_wait_cancels_a_pipeline
      thread = hanging { @client.pipeline { |pipeline| pipeline.set("hang", "v").then { sleep } } }
      assert thread.kill.join(PATIENCE / 3)
    end

    private

    def peek(object, *names)
      names.reduce(object) { |one, name| one.instance_variable_get("@#{name}") }
    end

    def assert_no_thread(name)
      sleep 0.1 # A new thread names itself.
      assert(Thread.list.select { |thread| thread.name == name }.all? { |one| one.join(5) })
    end

    # Runs the block once for each of its returns, until a run is not interrupted.
    def everywhere(&block)
      block.call
      (1..).each do |left|
        trace = TracePoint.new(:return, :b_return) do
          Thread.current.raise(Stop) if (left -= 1).zero?
        end
        trace.enable(target_thread: Thread.current, &block)
        break
      rescue Stop
        next
      end
    end
  end
end
