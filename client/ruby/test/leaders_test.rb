# frozen_string_literal: true

# Checks the table of leaders, and that looking for them ends with the client [L-17].

require_relative "node_case"

module Rasputin
  # The fake node takes a key that is an address for its leader.
  class LeadersTest < NodeCase
    def test_a_route_replaces_what_it_overlaps
      routes = Internal::Routes.new
      assert routes.learn("other", "", "", "other")
      [%w[b g 1], %w[g p 2], ["p", "", "3"], %w[e r 4]].each do |start, stop, leader|
        assert routes.learn("c", start, stop, leader)
      end
      found = "abehqrz".chars.map { routes.find("c", _1).leader }
      assert_equal [nil, "1", "4", "4", "4", "3", "3"], found
      assert_nil routes.find("unknown", "e").leader
    end

    def test_the_same_route_is_no_news_but_is_trusted_anew
      routes = Internal::Routes.new
      ["", "m"].each do |stop|
        assert routes.learn("c", "", stop, "1", 0)
        refute routes.learn("c", "", stop, "1", 10)
        assert_equal 10.5, routes.find("c", "a").due
        assert routes.learn("c", "", stop, "2", 20)
      end
    end

    def test_routing_is_no_text
      assert_raises(TypeError) { Client.new(endpoint, routing: "false") }
    end

    def test_closing_ends_a_lookup
      before = Thread.list
      assert_grows("hung") { 70.times { @client.get("stuck in the lookup") } }
      [@client, @observer].each(&:close)
      refute_includes (Thread.list - before).map(&:name), "rasputin-leaders"
    end

    def test_a_process_ends_with_a_stream_to_a_leader
      assert_equal "", run_program(<<~RUBY)
        pipeline = client.pipeline
        observer = Rasputin::Client.new(client.endpoints, routing: false)
        pipeline.get("#{endpoint}").wait until observer.get("count/direct/Pipeline").value != "0"
      RUBY
    end
  end
end
