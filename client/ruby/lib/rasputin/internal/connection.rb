# frozen_string_literal: true

# This file holds the channel to one node, and waits for it to be established [L-1].

module Rasputin
  module Internal
    # A channel with one set of TLS files. It is thread-safe, but Connections counts its users.
    class Connection
      include GRPC::Core::ConnectivityStates

      OPTIONS = {
        "grpc.enable_retries" => 0, "grpc.enable_http_proxy" => 0,
        "grpc.service_config_disable_resolution" => 1,
        "grpc.max_receive_message_length" => -1,
        # A shared connection would outlive the client, and keep the backoff of another one.
        "grpc.use_local_subchannel_pool" => 1,
        "grpc.initial_reconnect_backoff_ms" => 100, "grpc.max_reconnect_backoff_ms" => 800,
        # Despite its name, this is the time for making a connection. A handshake may wait so long
        # in a node's line, and would lose its place if it began anew.
        "grpc.min_reconnect_backoff_ms" => 10_000,
        "grpc.dns_min_time_between_resolutions_ms" => 1000,
        # Pings end a connection whose node has vanished without closing it.
        "grpc.keepalive_time_ms" => 30_000, "grpc.keepalive_timeout_ms" => 10_000,
        "grpc.primary_user_agent" => "rasputin-ruby/#{VERSION}"
      }.freeze
      # A client's sole address may be a balancer's. Only a new connection leads past a frozen node
      # there.
      SOLE_OPTIONS = OPTIONS.merge("grpc.min_reconnect_backoff_ms" => 5000).freeze
      PROBE = "/grpc.health.v1.Health/Check"
      HANDSHAKE = /(ssl|tls) handshake failed|peer certificate|verif(y|ication)|SSL_ERROR/i
      POLL_MAX = 0.02
      # A connection on which a call fails is replaced unless it is younger than this.
      AGE_MIN = 1
      # One that was slow to make is kept longer. In a burst of handshakes, replacing it would slow
      # down the others, whose calls would then time out too.
      KEPT_PER_WAIT = 10
      KEPT_MAX = 10
      # A node takes 1,024 calls on a connection, and lets further ones wait without a word [L-12].
      WAITING_CALLS_MAX = 500

      # Why a connection cannot be used.
      Cause = Struct.new(:text, :handshake)

      # Only a connection to a leader has a cluster [L-18].
      attr_reader :address, :tls, :cluster, :avoided_until
      attr_accessor :users

      def initialize(address, tls, workers, waiting:, cluster: nil, options: OPTIONS)
        @address = address
        @tls = tls
        @workers = workers
        @waiting = waiting
        @cluster = cluster
        @header = { "rasputin-cluster" => cluster.to_s }.freeze if cluster
        @avoided_until = 0
        @users = 0
        @streams = ObjectSpace::WeakMap.new
        @kept_until = Clock.now + AGE_MIN
        @left = false
        @trusted = tls.nil?
        # gRPC checks the node's certificate against the authority.
        authority = address.ip ? { "grpc.default_authority" => address.endpoint } : {}
        @channel = Forks.guard do
          secret = tls ? GRPC::Core::ChannelCredentials.new(*tls) : :this_channel_is_insecure
          GRPC::Core::Channel.new("dns:///#{address.target}", options.merge(authority), secret)
        end
      end

      # A transfer may move many bytes, and so explains any silence of the connection [L-35].
      def call(path, seconds, scope, transfer: false)
        call = Call.new(@channel, path, seconds, @workers, scope)
        @streams[call] = call if transfer || seconds.nil?
        call
      end

      def transfers? = !@streams.values.all?(&:cancelled?)

      def waiting? = @waiting

      # Returns the bytes of the answer to a health check, or a Failure.
      def check(seconds, scope)
        call = call(PROBE, seconds, scope)
        call.exchange("", {})
      ensure
        call&.cancel
      end

      # Calls that wait have connections of their own, and so cannot keep the others out.
      def takes?(waiting)
        return false unless waiting == @waiting
        return true if !waiting || @users + @streams.size < WAITING_CALLS_MAX

        @users + @streams.values.count { |call| !call.cancelled? } < WAITING_CALLS_MAX
      end

      def direct? = !@cluster.nil?

      # Returns the headers of a call. A node of another cluster refuses it.
      def metadata(identity) = @header ? identity.metadata.merge(@header) : identity.metadata

      # Notes a failed call. A balancer may lead the next connection to another node. Other nodes
      # may go on naming a leader that only this client cannot use.
      def leave
        @avoided_until = Clock.now + Endpoints::AVOID_SECONDS
        @left = direct? || !kept?
      end

      def kept? = Clock.now < @kept_until

      # Takes no further calls, but does not blame the node.
      def abandon = @left = true

      def left? = @left

      # Tells whether a call with these TLS files can be sent now. Asking makes no connection.
      def ready?(tls) = !@left && @trusted && @tls == tls && @channel.connectivity_state == READY

      # Returns nil once the connection is established, or else a Cause.
      def establish(seconds, scope)
        state = @channel.connectivity_state(true)
        return if state == READY && @trusted

        @trusted = tls.nil?
        deadline = Clock.now + seconds
        case poll(state, deadline, scope)
        when READY then check_node(deadline - Clock.now, scope) unless tls.nil?
        when TRANSIENT_FAILURE then ask_for_cause(scope)
        else Cause.new("no connection was made in time")
        end
      end

      def close = @channel.close

      def inspect = "#<#{self.class.name} #{address}>"

      private

      # Any signal would destroy a channel that is waited for with watch_connectivity_state.
      def poll(state, deadline, scope)
        began = Clock.now
        pause = 0.0005
        while [IDLE, CONNECTING].include?(state)
          pause = [pause * 1.5, POLL_MAX, deadline - Clock.now].min
          break unless pause.positive? && scope.pause(pause)

          state = @channel.connectivity_state(true)
        end
        kept = [KEPT_PER_WAIT * (Clock.now - began), KEPT_MAX].min
        @kept_until = [@kept_until, Clock.now + kept].max
        # The gem shuts all channels down when the process ends.
        scope.cancel if state == FATAL_FAILURE
        state
      end

      # Only a call tells why a channel has failed.
      def ask_for_cause(scope)
        text, = probe(0.1, scope)
        Cause.new(text, !tls.nil? && HANDSHAKE.match?(text))
      end

      # The gem has no hook in the handshake, but shows the certificate after a call [L-10].
      def check_node(seconds, scope)
        text, certificate = probe(seconds, scope)
        return Cause.new(text) unless certificate

        @trusted = Certificates.node?(certificate)
        Cause.new("its certificate lacks the URI spiffe://CLUSTER/node", true) unless @trusted
      end

      # Makes a call that carries no token and does no harm. It returns what went wrong, and the
      # certificate of the peer.
      def probe(seconds, scope)
        call = call(PROBE, seconds, scope)
        answer = call.exchange("", {})
        [answer.is_a?(Failure) ? answer.message : "the connection has failed", call.certificate]
      ensure
        call&.cancel
      end
    end
  end
end
