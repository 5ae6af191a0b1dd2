# frozen_string_literal: true

# This file makes and closes clients. Their calls are in the folder client.

module Rasputin
  # A client of one cluster. It is thread-safe, so a process needs only one.
  #
  # Each call takes +timeout+, the seconds for all its attempts, and raises an {Error} if it fails.
  # Calls on keys take +collection+, whose default is +"default"+. Durations are seconds. Keys and
  # values go in as Strings, and come back as frozen binary Strings. +Timeout.timeout+,
  # +Thread#raise+, +Thread#kill+ and signals cancel a call. A cancelled write has an unknown
  # outcome.
  #
  # @example
  #   client = Rasputin::Client.new(%w[node1:8880 node2:8880 node3:8880])
  #   client.set("greeting", "hello")
  #   client.get("greeting").text # => "hello"
  class Client
    include Keys
    include Transactions
    include Changes
    include Leases
    include Recipes
    include Collections

    # Makes a client as {#initialize} does, yields it, and closes it. If the block raises, open
    # producers and pipelines get five seconds, and their errors are only logged.
    # @yieldparam client [Client]
    # @return [Object] the value of the block, or the open client if there is no block
    def self.open(endpoints, **options, &block)
      client = new(endpoints, **options)
      block ? client.use(&block) : client
    end

    # Makes a client without using the network or gRPC, so it may be made before a fork [L-4].
    # @param endpoints [String, Array<String>] one +host:port+, or several in an Array or with
    #   commas; the default port is 8880
    # @param timeout [Numeric, nil] the seconds of a call with all its attempts; the default is 10,
    #   but 300 for the batches of a producer, the operations of a pipeline, and a transaction
    #   that awaits its turn
    # @param attempt_timeout [Numeric] the seconds of one attempt
    # @param silence_timeout [Numeric] after this many silent seconds, a stream leaves its node
    # @param certs_dir [String, Pathname, nil] a folder with +ca.crt+, and with +tls.crt+ and
    #   +tls.key+ unless a token is used; it switches TLS on
    # @param token_file [String, Pathname, nil] a file with a token; it needs +certs_dir+
    # @param tag [String, Symbol, nil] names the program in <tt>rasputin top</tt> and among slow
    #   calls; it has 1 to 64 letters, digits, dots, hyphens and underscores
    # @param logger [Logger, nil] takes repeats at the level debug, outages as warnings, and their
    #   ends as info; the default writes the last two to standard error
    # @param interceptors [Array<GRPC::ClientInterceptor>] they surround each attempt, or the
    #   beginning of a lasting stream; they may add metadata, but cannot change messages
    # @param routing [Boolean, nil] whether calls on single keys go straight to the node that leads
    #   the key; by default they do if an endpoint is a node's own address, and so not a proxy's
    # @raise [InvalidArgumentError] if an endpoint, a file or the tag cannot be used
    def initialize(endpoints, timeout: nil, attempt_timeout: 3, silence_timeout: 10, certs_dir: nil,
                   token_file: nil, tag: nil, logger: nil, interceptors: [], routing: nil)
      Internal::Arguments.flag(routing, "routing")
      addresses = Internal::Endpoints.parse_all(endpoints)
      Internal::Arguments.refuse("name at least one endpoint") if addresses.empty?
      times = { attempt_timeout:, silence_timeout: }.to_h do |name, given|
        [name, Internal::Arguments.timeout(Internal::Arguments.required(given, name), name)]
      end
      times[:timeout] = timeout.nil? ? nil : Internal::Arguments.timeout(timeout)
      credentials = Internal::Credentials.new(certs_dir, token_file, Internal::Arguments.tag(tag))
      @transport =
        Internal::Transport.new(addresses, credentials, logger:, interceptors:, routing:, **times)
    end

    # @return [Array<String>] the endpoints, each with its port
    def endpoints = @transport.addresses

    # Closes the producers and pipelines, which waits for their results. It then ends all calls,
    # cursors, renewals of leases and connections. Later calls raise {ClosedError}. Like anything
    # that takes a lock, it cannot be called in a handler of +trap+.
    # @return [nil]
    # @raise [Error] the first failure of a producer or a pipeline that no call has reported; the
    #   client is closed all the same
    def close
      @transport.close
      nil
    end

    # @return [Boolean] whether {#close} was called
    def closed? = @transport.closed?

    # @return [String] the name of the class and the endpoints
    def inspect = "#<#{self.class.name} #{endpoints.join(", ")}>"

    # @api private
    def use
      failed = false
      yield self
    rescue Exception # rubocop:disable Lint/RescueException
      failed = true
      raise
    ensure
      @transport.close(after_failure: failed || Thread.current.status == "aborting")
    end
  end
end
