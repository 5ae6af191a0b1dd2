# frozen_string_literal: true

# Checks that nothing grows without bound when one side is slower than the other.

require_relative "node_case"

module Rasputin
  # The tests count what is under way, because the size of a process says little in Ruby.
  class MemoryTest < NodeCase
    MIB = 1 << 20

    # An IO without end, which counts its bytes.
    Endless = Struct.new(:given) do
      def read(size) = ("x" * size).tap { self.given += size }
    end

    def test_a_pipeline_takes_only_so_much_without_results
      { "v" => 4096, "v" * MIB => 16 }.each do |value, most|
        pipeline = @client.pipeline
        started = 0
        thread = hanging { loop { pipeline.set("hang", value).then { started += 1 } } }
        eventually { thread.stop? && started >= most }
        pipeline.cancel
        assert_raises(ClosedError) { thread.join }
        assert_equal most, started
      end
    end

    def test_a_scan_does_not_run_ahead_of_its_reader
      before = count("rows")
      cursor = @client.scan(prefix: "large").tap(&:next)
      sent = nil
      eventually { sent == (sent = count("rows").tap { sleep 0.1 }) }
      assert_operator sent - before, :<, 64
      assert_grows("ended") { cursor.close }
    end

    def test_a_subscription_does_not_run_ahead_of_its_reader
      cursor = @client.subscribe
      2.times { cursor.next }
      sent = nil
      eventually { sent == (sent = count("changes").tap { sleep 0.1 }) }
      assert_operator sent, :<, 64
    end

    def test_an_upload_does_not_run_ahead_of_the_node
      source = Endless.new(0)
      thread = hanging { @client.objects("o").put("hang", source) }
      eventually { thread.stop? && source.given >= 7 * MIB }
      thread.kill.join
      assert_equal 7 * MIB, source.given
    end

    def test_finished_calls_and_dropped_cursors_are_collected
      200.times { @client.get("k") }
      50.times { @client.subscribe(prefix: "hang").next }
      50.times { @client.scan(prefix: "large", limit: 3).next }
      eventually { GC.start.then { ObjectSpace.each_object(Internal::Call).count < 25 } }
    end
  end
end
