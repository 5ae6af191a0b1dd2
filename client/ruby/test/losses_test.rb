# frozen_string_literal: true

# Checks that no argument, buffer or thread loses data silently [L-27] [L-28] [L-30] [L-40].

require "minitest/mock"
require "tempfile"
require_relative "node_case"

module Rasputin
  # The shared scenarios have the usual cases.
  class LossesTest < NodeCase
    # A download that fails after its first part.
    module BrokenDownload
      def self.run
        yield "part"
        raise IOError
      end
    end

    # Each fetch raises an error that is not the library's.
    module BrokenSource
      def self.fetch = raise(IOError)
      def self.cancel = nil
    end

    # A scan that finds nothing.
    EmptyScan = Struct.new(:fetch, :version)

    def test_a_string_may_list_several_endpoints
      assert_equal %w[a:1 [::1]:2 b:8880], Client.new("a:1, [::1]:2,b").endpoints
      assert_raises(InvalidArgumentError) { Client.new("a:1,") }
    end

    def test_an_interrupted_put_goes_back
      source = StringIO.new("x" * (2 << 20)).tap { _1.seek(5) }
      hanging { @client.objects("o").put("hang", source) }.kill.join
      assert_equal 5, source.pos
    end

    def test_a_source_without_seek_is_refused_until_it_is_rewound
      # A GzipReader is such a source, but a kill during its read can damage it for good.
      source = Class.new(StringIO) { undef_method :seek }.new("x" * (2 << 20))
      hanging { @client.objects("o").put("hang", source) }.kill.join
      assert_raises(FailedPreconditionError) { @client.objects("o").put("name", source) }
      source.rewind
      assert_equal 2 << 20, @client.objects("o").put("name", source).size
    end

    def test_a_failed_download_leaves_the_position_and_the_length
      [%w[ab old], %w[r+b old], ["r+b", "old and longer"]].each do |mode, content|
        Tempfile.create do |made|
          File.write(made.path, content)
          File.open(made.path, mode) do |file|
            file.seek(2)
            assert_raises(IOError) { broken_download(file) }
            assert_equal [2, content.size], [file.pos, file.size]
          end
        end
      end
    end

    def test_a_used_sink_that_cannot_seek_is_refused
      IO.pipe do |_, sink|
        assert_raises(IOError) { broken_download(sink) }
        assert_raises(FailedPreconditionError) { broken_download(sink) }
      end
    end

    def test_records_of_a_later_handler_of_the_exit_are_sent
      before = count("produced")
      assert_equal "", run_program(<<~RUBY)
        at_exit { 10.times { client.log("l").producer("s") << "record" } }
        client.log("l").producer("s") << "record"
        GC.start
      RUBY
      assert_equal before + 11, count("produced")
    end

    def test_an_exit_within_a_block_sends_what_was_accepted
      before = [count("produced"), count("pipelined")]
      assert_equal "", run_program(<<~RUBY)
        client.log("l").producer("s") do |producer|
          client.pipeline do |pipeline|
            10.times { (producer << "record").then { pipeline.set("k", "v") } }
            exit
          end
        end
      RUBY
      assert_equal before.map { _1 + 10 }, [count("produced"), count("pipelined")]
    end

    def test_sigterm_within_a_block_sends_what_was_accepted
      assert_all_sent(<<~RUBY)
        producer.use do
          pipeline.use { Process.kill(:TERM, Process.pid).then { sleep } }
        end
      RUBY
    end

    def test_an_exit_while_closing_sends_what_was_accepted
      %w[producer pipeline client].each do |closed|
        assert_all_sent(<<~RUBY)
          TracePoint.new(:call) do |point|
            point.disable.then { exit } if point.method_id == :await
          end.enable(target_thread: Thread.main)
          #{closed}.close
          abort
        RUBY
      end
    end

    def test_closing_a_client_lets_its_pipeline_finish = assert_all_sent("client.close")

    def test_a_block_that_raises_counts_what_its_pipeline_loses
      printed = run_program('client.pipeline { _1.set("hang", "v").then { raise } } rescue nil')
      assert_match(/\A.* pipeline ends with 1 operations .*\n\z/, printed)
    end

    def test_an_exit_within_the_block_of_a_client_counts_what_its_pipeline_loses
      printed = run_program('client.use { client.pipeline.set("hang", "v").then { exit } }')
      assert_match(/\A.* pipeline ends with 1 operations .*\n\z/, printed)
    end

    def test_closing_a_client_reports_a_producer_that_was_dropped
      printed = run_program(<<~RUBY)
        client.log("l").producer("hang", timeout: 0.2).add("record").drain
        GC.start
        client.close rescue puts "raised"
        client.close
      RUBY
      assert_match(/given up 1 records.*\nraised\n\z/, printed)
    end

    def test_a_transaction_that_is_left_early_says_that_it_wrote_nothing
      assert_output("", /\A.* has written nothing.*\n\z/) do
        @client.transaction { break }
        @client.transaction { |txn| break txn.set("k", "v") }
      end
    end

    def test_an_unread_subscription_does_not_disturb_the_exit
      assert_equal "", run_program("client.subscribe")
    end

    def test_a_lock_is_lost_with_its_watch
      lock = Internal::KeyWatch.stub(:new, BrokenSource) { @client.lock("key") }
      assert lock.wait_until_lost(PATIENCE)
    end

    def test_a_cache_fails_with_its_thread
      cache = Internal::Scan.stub(:new, EmptyScan.new(nil, 1)) do
        Internal::Subscription.stub(:new, BrokenSource) { @client.cache }
      end
      refute cache.wait_for(2, PATIENCE)
      assert_match(/IOError/, assert_raises(ClosedError) { cache.get("key") }.message)
    end

    private

    def assert_all_sent(ending)
      before = [count("produced"), count("pipelined")]
      assert_equal "", run_program(<<~RUBY)
        producer = client.log("l").producer("s")
        pipeline = client.pipeline
        10.times { (producer << "record").then { pipeline.set("k", "v") } }
        begin
          #{ending}
        rescue SignalException
        end
      RUBY
      assert_equal before.map { _1 + 10 }, [count("produced"), count("pipelined")]
    end

    def broken_download(sink)
      Internal::Download.stub(:new, BrokenDownload) { @client.objects("o").download("name", sink) }
    end
  end
end
