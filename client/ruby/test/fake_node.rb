# frozen_string_literal: true

# A node for the unit tests, in a process of its own. It prints its port and ends with its input.
#
#   fake_node.rb [KEY CERTIFICATE]
#
# A call on a key that begins with "hang" gets no answer. A get of "count/NAME" reads a counter.
# In a pipeline, a set of the value "refused" and a get of that key are refused, and a set of
# "lost" has an unknown outcome.
# A lookup names a leader only for a key that is an address, and that is the leader.

require "rasputin"

module Rasputin
  # Serves what the tests need of the API, and nothing else.
  class FakeNode
    include GRPC::Core::CallOps
    MIB = 1 << 20
    ERRORS = { "refused" => { code: 8, detail: { reason: :ERROR_REASON_QUOTA_EXCEEDED } },
               "lost" => { code: 2, detail: { reason: :ERROR_REASON_SESSION_EXPIRED } } }.freeze

    def initialize(key = nil, certificate = nil)
      @server = GRPC::Core::Server.new({})
      pair = { private_key: key, cert_chain: certificate }
      secret = key ? GRPC::Core::ServerCredentials.new(nil, [pair], false) : :this_port_is_insecure
      puts @server.add_http2_port("127.0.0.1:0", secret)
      @counts = Hash.new(0)
      @values = {}
    end

    def run
      @server.start
      loop { Thread.new(@server.request_call) { |rpc| serve(rpc) } }
    end

    private

    def serve(rpc)
      package, name = rpc.method.match(%r{\A/(.*)\.\w+/(\w+)\z}).captures
      @counts["token/#{rpc.metadata["authorization"]}"] += 1
      @counts["direct/#{name}"] += 1 if rpc.metadata["rasputin-cluster"]
      rpc.call.run_batch(SEND_INITIAL_METADATA => {})
      answer(rpc.call, package, name) if package.start_with?("rasputin")
      rpc.call.run_batch(SEND_STATUS_FROM_SERVER => Struct::Status.new(0, "", {}))
    rescue GRPC::Core::CallError
      @counts["ended"] += 1
    end

    def answer(call, package, name)
      request = Internal::Api.message("#{package}.#{name}Request")
      response = Internal::Api.message("#{package}.#{name}Response")
      while (bytes = call.run_batch(RECV_MESSAGE => nil).message)
        send("#{package.split(".")[1]}_#{name.downcase}", request.decode(bytes), call) do |fields|
          call.run_batch(SEND_MESSAGE => response.new(fields).to_proto)
        end
      end
    end

    def hang_if_told(key, call)
      return unless key.start_with?("hang")

      @counts["hung"] += 1
      call.run_batch(RECV_CLOSE_ON_SERVER => nil)
      raise GRPC::Core::CallError
    end

    def kv_get(request, call)
      hang_if_told(request.key, call)
      counter = request.key[%r{\Acount/(.*)}, 1]
      value = counter ? @counts[counter].to_s : @values[request.key]
      yield value ? { found: true, version: 1, value: } : {}
    end

    def kv_set(request, call)
      hang_if_told(request.key, call)
      @values[request.key] = request.value
      @counts["unacknowledged"] = request.request_id.sequence - request.request_id.acked_below
      yield({ version: 1 })
    end

    def kv_batch(request, _call)
      yield({ results: request.operations.map { |one| { one.operation => {} } } })
    end

    # The keys are endless. Those of the interval "large" have a value of 1 MiB.
    def kv_scan(request, _call)
      @counts["scans"] += 1
      value = "v" * (request.start.start_with?("large") ? MIB : 1)
      (request.limit.zero? ? 0.. : 0...request.limit).each do |row|
        yield({ rows: [{ key: request.start + format("%04d", row), value:, version: 1 }],
                more: row + 1 != request.limit, read_version: 77 })
        @counts["rows"] += 1
      end
    end

    def kv_pipeline(request, call)
      results = request.operations.map do |one|
        hang_if_told(one[one.operation.name].key, call)
        sleep 0.05 if one.set&.value == "slow"
        @counts["pipelined"] += 1
        error = ERRORS[one.set&.value || one.get&.key]
        error ? { id: one.id, error: } : { id: one.id, one.operation => {} }
      end
      yield({ results: })
    end

    def admin_lookuprange(request, call)
      hang_if_told("hang", call) if request.key == "stuck in the lookup"
      stores = request.key.include?(":") ? [{ store_id: 1, client_address: request.key }] : []
      yield({ cluster_id: 7, route: { range: {}, leader_store_id: 1 }, stores: })
    end

    def txn_snapshot(request, _call)
      @counts["snapshots"] += 1
      yield({ version: request.at.nonzero? || 77 })
    end

    # Each commit has a conflict, unless it has gets within a run. The key "large" must come alone.
    def txn_commit(request, call)
      gets = request.operations.filter_map(&:get)
      return yield({}) if gets.empty?
      return refuse_as_invalid(call) if gets.size > 1 && gets.any? { _1.key == "large" }

      results = []
      gets.each { |get| kv_get(get, call) { |found| results << { get: found } } }
      yield({ success: true, results: })
    end

    def refuse_as_invalid(call)
      @counts["refused"] += 1
      call.run_batch(SEND_STATUS_FROM_SERVER => Struct::Status.new(3, "too large", {}))
      raise GRPC::Core::CallError
    end

    def change_subscribe(request, call)
      first = request.after + request.position.to_i + 1
      yield({ complete_to: first, position: first.to_s })
      hang_if_told(request.start, call)
      (first + 1..).each do |version|
        yield({ complete_to: version, position: version.to_s,
                changes: [{ key: "k", version:, value: "v" * MIB }] })
        @counts["changes"] += 1
      end
    end

    def change_acknowledge(request, _call)
      @values["position of #{request.name}"] = request.position
      yield({})
    end

    def lease_grant(*) = yield({ lease_id: 5 })

    def lease_keepalive(*) = yield({ ttl_ms: 60_000 })

    def lease_revoke(*) = yield({}).then { @counts["revoked"] += 1 }

    # The lock "taken" is never free. Any other has the version that a get reports.
    def lock_acquire(request, call)
      hang_if_told(request.key, call)
      return yield({}) if request.key == "taken"

      @values[request.key] = request.holder
      yield({ acquired: true, token: 1 })
    end

    def change_watch(_request, call) = call.run_batch(RECV_CLOSE_ON_SERVER => nil)

    def log_produce(request, call)
      hang_if_told(request.stream, call)
      @counts["produced"] += request.records.size
      yield({})
    end

    def log_poll(request, call)
      hang_if_told(request.stream, call)
      @values["noted"] = request.processed.map(&:partition).join(",") if request.leaving
      yield({ deliveries: [0, 1, 2].map { |partition| { progress: { partition: } } } })
    end

    def object_put(request, _call) = yield({ success: true, size: request.size, version: 1 })

    def object_beginupload(*) = yield({ upload_id: 1, piece_bytes: MIB, prolong_every_ms: 1000 })

    def object_putpiece(request, call) = hang_if_told(request.name, call).then { yield({}) }

    def object_prolongupload(*) = yield({})

    def object_abortupload(*) = yield({}).then { @counts["aborted"] += 1 }

    def object_publish(request, _call)
      yield({ result: { success: true, version: 1, size: request.size, crc32c: request.crc32c } })
    end
  end
end

$stdout.sync = true
Thread.abort_on_exception = true
Thread.new { $stdin.read.then { exit!(0) } }
Rasputin::FakeNode.new(*ARGV.map { |file| File.read(file) }).run
