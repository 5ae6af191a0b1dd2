# frozen_string_literal: true

# The base of the tests that call a fake node.

require "minitest/autorun"
require "open3"
require "rasputin"

module Rasputin
  # Each test has a client. The tests of a class share a node, and read its counters as differences.
  class NodeCase < Minitest::Test
    RUBY = [RbConfig.ruby, "-I", File.expand_path("../lib", __dir__)].freeze
    PATIENCE = 30
    # Debian 13's Ruby says this about the classes of its gRPC.
    GRPC_WARNING = /^.*: warning: undefining the allocator of T_DATA class .*\n/

    def self.start_node(*arguments)
      node = IO.popen([*RUBY, File.join(__dir__, "fake_node.rb"), *arguments], "r+")
      Minitest.after_run { node.close }
      "127.0.0.1:#{Integer(node.gets)}"
    end

    def self.endpoint = @endpoint ||= start_node

    def setup
      @observer = Client.new(endpoint)
      @client = Client.new(endpoint, timeout: PATIENCE, attempt_timeout: PATIENCE)
    end

    def teardown = [@client, @observer].each(&:close)

    private

    def endpoint = self.class.endpoint

    def count(name) = Integer(@observer.get("count/#{name}").value)

    def eventually
      Timeout.timeout(PATIENCE) { sleep 0.01 until yield }
      pass
    end

    # Runs the block, and waits until the node's counter has grown.
    def assert_grows(name)
      before = count(name)
      yield.tap { eventually { count(name) > before } }
    end

    # Returns a thread whose call hangs at the node.
    def hanging(&)
      assert_grows("hung") { Thread.new(&).tap { |thread| thread.report_on_exception = false } }
    end

    # Returns the output of a program that has a client, and that must end well.
    def run_program(text, *options)
      program = "require 'rasputin'; client = Rasputin::Client.new('#{endpoint}')\n#{text}"
      Open3.popen2e(*RUBY, *options, "-e", program, pgroup: true) do |_, output, child|
        Process.kill(:KILL, -child.pid) unless child.join(PATIENCE)
        printed = output.read.gsub(GRPC_WARNING, "")
        assert_predicate child.value, :success?, printed
        printed
      end
    end
  end
end
