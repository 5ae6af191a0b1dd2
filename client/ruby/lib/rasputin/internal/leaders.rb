# frozen_string_literal: true

# This file finds the leaders of keys, and connects to them [L-17] [L-18].

module Rasputin
  module Internal
    # A thread does that, and exists only meanwhile. Calls use only connections that are
    # established, so none waits for it. A node forwards what it does not lead, so only a lookup
    # reveals a stale route. It is thread-safe, and belongs to one process.
    class Leaders
      LOOKUP_SECONDS = 3
      # While lookups bring no news, only one in this many requests may begin one, and only after
      # this time. The number is a prime, so that a program which takes its keys in turn has each
      # chosen.
      USES_PER_LOOKUP = 61
      SECONDS_PER_LOOKUP = 0.05
      # Leaders often move together, so after news this many lookups follow without those pauses.
      LOOKUPS_AFTER_NEWS = 16
      # They must do so within this time, or rare bursts would spend them all on their first key.
      SECONDS_AFTER_NEWS = 2

      # Unless it is forced, it calls leaders only once an endpoint has proved to be no proxy.
      def initialize(endpoints, connections, credentials, interceptors, scope, roll_call:, forced:)
        @roll_call = roll_call
        @endpoints = endpoints
        @connections = connections
        @credentials = credentials
        @interceptors = interceptors
        @scope = scope
        @routes = Routes.new
        @lock = Mutex.new
        @task = nil
        # Threads share the count without the lock, because a lost update only delays a lookup.
        # The first one waits too, because a further connection costs more than a few calls save.
        @uses_left = USES_PER_LOOKUP
        @calm_until = 0
        @calm = false
        # Only the task changes what follows.
        @may_route = forced
        @connected = {}
        @avoided_until = {}
        @eager_lookups = @eager_until = 0
      end

      # Returns the connection to the leader of a request's key, or nil. Any replica can answer a
      # read of an older state.
      def find(fields)
        return if fields[:at] || fields[:staleness_max_ms]&.positive?
        return unless @roll_call.calm?

        collection = fields[:collection]
        collection = "default" if collection.nil? || collection.empty?
        route = @routes.find(collection, fields[:key])
        leader = @connected[route.leader]
        leader = nil if leader&.left?
        consider(collection, fields[:key], route, leader) if (@uses_left -= 1) <= 0
        leader
      end

      # Yields an Attempt on the connection, if it is the one that was checked. Otherwise it returns
      # nil, and a leader's connection is given up.
      def attempt(connection, identity, seconds, scope)
        @connections.lend(connection) do
          if connection.ready?(identity.tls)
            next yield Attempt.new(connection, identity, seconds, scope, @interceptors)
          end

          connection.abandon if connection.direct?
          nil
        end
      end

      # The scope must have been cancelled. Only the system's lookup of a name can take longer.
      def close = @task&.join(1)

      private

      def consider(collection, key, route, leader)
        @uses_left = @calm ? USES_PER_LOOKUP : 0
        now = Clock.now
        return if now < route.due || (@calm && now < @calm_until)

        @lock.synchronize do
          next if @scope.cancelled? || (@task && !@task.done?)

          # The node that gets the key's requests must have found the leader.
          asked = leader || @connections.existing(@endpoints.current) or next
          next unless leader || @roll_call.admits?(asked.address)

          @calm = true
          @calm_until = now + SECONDS_PER_LOOKUP
          question = { collection: collection.dup, key: key.b }
          # The task keeps its errors. The routes then stay, and a later call asks again.
          @task = Task.new("leaders") { look_up(asked, question) }
        end
      rescue ThreadError
        nil # A process that is ending, or has too many threads, gets no further one.
      end

      def look_up(asked, question)
        answer = ask(asked, question)
        return drop_connections(0) unless answer

        start, stop = Routes.interval_of(answer)
        return if question[:key] < start || Interval.empty?(question[:key], stop)

        drop_connections(answer.cluster_id)
        leader = leader_to_call(answer)
        news = @routes.learn(question[:collection], start, stop, leader)
        wanted = leader && !@connected.key?(leader) && !@avoided_until.key?(leader)
        connect(leader, answer.cluster_id, question) if wanted
        pace(news)
      end

      def leader_to_call(answer)
        @may_route ||= names_an_endpoint?(answer)
        # Without an id, nothing could prove where an address leads.
        Routes.leader_of(answer) if @may_route && answer.cluster_id.nonzero?
      end

      # An address that is no endpoint is avoided, so its name is not looked up each time.
      def names_an_endpoint?(answer)
        found = (Routes.addresses_in(answer) - @avoided_until.keys).any? do |address|
          @avoided_until[address] = Clock.now + Endpoints::AVOID_SECONDS
          endpoint?(address)
        end
        @avoided_until.clear if found
        found
      end

      def endpoint?(address)
        return true if @endpoints.given.include?(address)

        port = address[/:[^:]+\z/]
        return false if @endpoints.given.none? { |one| one.end_with?(port) }

        targets = Endpoints.addresses_of(address).map(&:target)
        @endpoints.addresses.any? { |one| targets.include?(one.target) }
      end

      def pace(news)
        @eager_lookups = news ? LOOKUPS_AFTER_NEWS : [@eager_lookups - 1, 0].max
        @eager_until = Clock.now + SECONDS_AFTER_NEWS if news
        return if @eager_lookups.zero? || Clock.now >= @eager_until

        @calm = false
        @uses_left = 0
      end

      # Returns nil after a failure.
      def ask(connection, question)
        rpc = Api::DIRECTORY[:lookup_range]
        answer = attempt(connection, @credentials.current, LOOKUP_SECONDS, @scope) do |attempt|
          attempt.unary(rpc, rpc.encode(question))
        end
        answer unless answer.is_a?(Failure)
      end

      # Returns the addresses at which a leader may be called, and prefers those of the endpoints.
      def ways_to(leader)
        return Endpoints.addresses_of(leader) if @endpoints.given.include?(leader)

        found = Endpoints.addresses_of(leader)
        targets = found.map(&:target)
        @endpoints.addresses.select { |one| targets.include?(one.target) } + found
      end

      # Drops those that have failed, and those of a cluster that the endpoints have left.
      def drop_connections(cluster)
        @connected.to_a.each do |leader, connection|
          foreign = cluster.nonzero? && connection.cluster != cluster
          next if !foreign && attempt(connection, @credentials.current, 0, @scope) { true }

          @connected.delete(leader)
          @avoided_until[leader] = connection.avoided_until
          @connections.drop(connection)
        end
        @avoided_until.delete_if { |_, time| Clock.now >= time }
      end

      def connect(leader, cluster, question)
        ways_to(leader).each do |address|
          connection = @connections.open_direct(address, @credentials.current.tls, cluster) or break
          break @connected[leader] = connection if ours?(connection, question)
        ensure
          @connections.drop(connection) if connection && !@connected.key?(leader)
        end
      ensure
        @avoided_until[leader] = Clock.now + Endpoints::AVOID_SECONDS unless @connected.key?(leader)
      end

      # The leader must tell the same cluster id [L-18].
      def ours?(connection, question)
        @connections.lend(connection) { connection.establish(LOOKUP_SECONDS, @scope) }
        ask(connection, question)&.cluster_id == connection.cluster
      end
    end
  end
end
