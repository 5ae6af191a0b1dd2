# frozen_string_literal: true

# Checks forks [L-4], signals, the end of a process, and life beside generated stubs.

require "tmpdir"
require_relative "node_case"

module Rasputin
  # Each test runs a program of its own.
  class ProcessTest < NodeCase
    API = File.expand_path("../../../api", __dir__)
    IN_CHILD = <<~RUBY
      $stdout.sync = true
      def in_child(ending = :exit!)
        Process.wait(fork do
          begin; yield; puts "ok"; rescue Rasputin::Error; puts $!.class; end
          send(ending, 0)
        end)
        abort unless $?.success?
      end
    RUBY

    def test_a_client_of_the_master_works_in_its_workers
      assert_equal "ok\nok\n", run_program(<<~RUBY)
        #{IN_CHILD}
        2.times { in_child(:exit) { client.get("k") } }
      RUBY
    end

    def test_a_child_of_a_user_of_grpc_fails_clearly_and_leaves_its_parent_working
      printed = run_program(<<~RUBY)
        #{IN_CHILD}
        cursor = client.subscribe(prefix: "hang").tap(&:next)
        pipeline = client.pipeline.tap { _1.get("k").wait }
        in_child { client.get("k") }
        in_child { Rasputin::Client.new(client.endpoints).pipeline { _1.get("k").value } }
        in_child { pipeline.get("k") }
        in_child { cursor.next }
        in_child { [cursor, pipeline, client].each(&:close) }
        client.set("k", "v")
        pipeline.set("k", "v").value
      RUBY
      assert_equal "#{"Rasputin::ForkError\n" * 4}ok\n", printed
    end

    # Ruby 3.3 and later remember the pid, and so does this program.
    def test_a_child_that_was_forked_from_c_fails_at_once
      assert_equal "#{"Rasputin::ForkError\n" * 3}ok\n", run_program(<<~RUBY)
        #{IN_CHILD}
        require "fiddle"
        FORK = Fiddle::Function.new(Fiddle::Handle::DEFAULT["fork"], [], Fiddle::TYPE_INT,
                                    need_gvl: true)
        def fork = FORK.call.nonzero? || yield
        pipeline = client.pipeline.tap { _1.set("k", "v").wait }
        producer = client.log("l").producer("s")
        lease = client.grant_lease(60)
        Process.pid.then { |pid| Process.define_singleton_method(:pid) { pid } }
        in_child { client.set("k", "v") }
        in_child { pipeline.set("k", "v").value }
        in_child { producer.add("record").flush }
        in_child { lease.abandon.then { [pipeline, producer, client].each(&:close) } }
      RUBY
    end

    def test_a_use_of_grpc_by_others_is_noticed_too
      assert_equal "Rasputin::ForkError\n", run_program(<<~RUBY)
        #{IN_CHILD}
        GRPC::Core::Channel.new(client.endpoints.first, {}, :this_channel_is_insecure)
        in_child { client.get("k") }
      RUBY
    end

    def test_signals_end_a_call_only_if_they_raise
      assert_equal "trapped\ninterrupted\nworks\n", run_program(<<~RUBY)
        trap(:INT, "DEFAULT") # A shell lets its background jobs ignore it.
        trap(:USR1) { puts "trapped" }
        Thread.new do
          sleep 0.01 until client.get("count/hung").value.to_i > #{count("hung")}
          %i[USR1 INT].each { |name| sleep 0.2; Process.kill(name, Process.pid) }
        end
        begin; client.get("hang"); rescue Interrupt; puts "interrupted"; end
        GC.start
        puts "works" if client.set("k", "v")
      RUBY
    end

    def test_the_first_channel_is_made_where_no_signal_arrives
      assert_equal "false\n", run_program(<<~RUBY)
        GRPC::Core::Channel.singleton_class.prepend(Module.new do
          def new(*) = super.tap { p Thread.current == Thread.main }
        end)
        client.get("k")
      RUBY
    end

    def test_a_process_ends_with_everything_left_open
      # On a slow machine, the hanging call has time to be reported too.
      wanted = /\A(.* have failed for .*\n)?.* pipeline ends with 1 operations .*\n\z/
      assert_match(wanted, run_program(<<~RUBY))
        at_exit { client.set("k", "v") }
        client.pipeline.set("hang", "v")
        client.subscribe(prefix: "hang").next
        Thread.new { client.grant_lease(60) { client.subscribe(prefix: "hang").to_a } }
        Thread.new { client.get("hang") }
        Thread.new { client.objects("o").put("hang", "x" * (2 << 20)) }
        sleep 0.01 until client.get("count/hung").value.to_i >= #{count("hung") + 5}
      RUBY
    end

    def test_generated_stubs_load_before_and_after_the_library
      Dir.mktmpdir do |stubs|
        protos = Dir["rasputin/**/*.proto", base: API]
        system("protoc", "-I", API, "--ruby_out", stubs, *protos, exception: true)
        names = protos.map { |proto| proto.sub(".proto", "_pb") }
        use = "client.set('k', 'v'); client.transaction {}; p Rasputin::Object::V1::PutRequest"
        assert_equal ["Rasputin::Object::V1::PutRequest\n"] * 2,
                     [run_program(use, "-I", stubs, *names.map { |name| "-r#{name}" }),
                      run_program("#{names}.each { require _1 }; #{use}", "-I", stubs)]
        assert_empty Rasputin.constants & protos.map { _1.split("/")[1].capitalize.to_sym }
      end
    end
  end
end
