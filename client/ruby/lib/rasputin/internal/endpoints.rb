# frozen_string_literal: true

# This file parses endpoints, looks their names up, and chooses the address to ask [L-1].

module Rasputin
  module Internal
    # The addresses of the nodes, and which of them is in use. Names are looked up in the
    # background, at the first call and after failures. It is thread-safe.
    class Endpoints
      DEFAULT_PORT = 8880
      AVOID_SECONDS = 10
      LOOKUP_INTERVAL = 1
      # After this time, calls go ahead with the address that gRPC chooses for a name.
      FIRST_LOOKUP_SECONDS = 0.5
      NUMERIC = /\A(\[.*\]|[\d.]+):\d+\z/
      FORM = /\A(?<host>\[[\h:.]+(?:%[\w.-]+)?\]|[\w.-]+)(?::(?<port>\d{1,5}))?\z/

      # An endpoint, or one IP address of it once its name has been looked up.
      Address = Struct.new(:endpoint, :ip) do
        def target
          host, _, port = endpoint.rpartition(":")
          host = ip || host.delete("[]")
          host.include?(":") ? "[#{Endpoints.canonical(host)}]:#{port}" : "#{host}:#{port}"
        end

        def to_s = ip ? "#{endpoint} (#{ip})" : endpoint
      end

      # gRPC compares the text with the addresses of a certificate, as the system writes them.
      def self.canonical(ipv6)
        Addrinfo.getaddrinfo(ipv6, nil, :INET6, :STREAM, 0, Socket::AI_NUMERICHOST).first.ip_address
      rescue SocketError
        ipv6
      end

      def self.parse_all(given)
        listed = given.is_a?(String) ? Arguments.text(given, "endpoints").split(",", -1) : given
        Array(listed).map { |typed| parse(typed) }.uniq.freeze
      end

      def self.parse(typed)
        match = FORM.match(Arguments.text(typed, "an endpoint").strip)
        port = match && (match[:port] || DEFAULT_PORT).to_i
        return "#{match[:host]}:#{port}".freeze if port&.between?(1, 65_535)

        Arguments.refuse("the endpoint #{typed.inspect} is not of the form host:port; put an " \
                         "IPv6 address in brackets, and several endpoints in an Array or in " \
                         "one String with commas")
      end

      # Returns them in a random order, or none if the lookup fails. gRPC's own resolver would
      # confuse hosts that share an alias in /etc/hosts.
      def self.addresses_of(name)
        return [Address.new(name)] if NUMERIC.match?(name)

        ips = Addrinfo.getaddrinfo(name.rpartition(":").first, nil, nil, :STREAM).map(&:ip_address)
        ips.uniq.shuffle(random: SecureRandom).map { |ip| Address.new(name, ip) }
      rescue SocketError, SystemCallError
        []
      end

      attr_reader :given, :addresses, :current

      def initialize(given)
        @given = given
        @addresses = given.map { |endpoint| Address.new(endpoint) }
        @current = @addresses.sample(random: SecureRandom)
        @left_at = {}
        @lock = Mutex.new
        @lookups = {}
        @looked_up_at = nil
        @settled = given.all?(NUMERIC)
      end

      # Begins the first lookups, and gives them at most this many seconds.
      def settle(seconds, scope)
        return if @settled

        began = @lock.synchronize { @looked_up_at || look_up }
        deadline = [Clock.now + seconds, began + FIRST_LOOKUP_SECONDS].min
        nil while !@lookups.values.all?(&:done?) && Clock.now < deadline && scope.pause(0.001)
        @settled = true
      end

      # Calls that fail together move on once, because only the first still names the current one.
      def move_on(from)
        @lock.synchronize do
          next unless from == @current

          now = @left_at[from] = Clock.now
          others = @addresses.rotate(@addresses.index(from) + 1)
          @current = others.find { |to| free?(to) } || others.min_by { |to| @left_at[to] }
          look_up unless @looked_up_at && now - @looked_up_at < LOOKUP_INTERVAL
        end
      end

      # Returns the addresses that are neither this one nor avoided, the next one first.
      def others_than(suspect)
        @lock.synchronize do
          (@addresses.rotate(@addresses.index(@current)) - [suspect]).select { |one| free?(one) }
        end
      end

      # Does nothing if its name has lost the address.
      def move_to(address)
        @lock.synchronize { @current = address if @addresses.include?(address) }
      end

      # A leader that has failed may be the current node under another name.
      def move_on_from_leader(leader)
        current = @current
        move_on(current) if current.target == leader.target
      end

      private

      def free?(address) = !@left_at.key?(address) || Clock.now - @left_at[address] >= AVOID_SECONDS

      def look_up
        @given.grep_v(NUMERIC).each do |name|
          next if @lookups.key?(name) && !@lookups[name].done?

          @lookups[name] = Task.new("lookup") { place(name, Endpoints.addresses_of(name)) }
        end
        @looked_up_at = Clock.now
      end

      # The client stays with its address, unless the name has lost it.
      def place(name, found)
        return if found.empty?

        @lock.synchronize do
          kept = @addresses.select { |one| one.endpoint != name || found.include?(one) }
          @addresses = kept | found
          @left_at = @left_at.slice(*@addresses)
          next if @addresses.include?(@current)

          @current = found.min_by { |one| @left_at.fetch(one, -Float::INFINITY) }
        end
      end
    end
  end
end
