# frozen_string_literal: true

# This file sends commits, and keeps the turn of one run of a transaction [L-21].

module Rasputin
  module Internal
    # The calls of Commit that one run makes. They must not overlap.
    class RunCommits
      # A turn ends by itself soon after this time.
      END_TURN_SECONDS = 1

      # Sends a commit. One that cannot write needs no id, and has no unknown outcome.
      def self.commit(transport, fields, timeout, **options)
        rpc = Api::TXN[:commit]
        fields[:positions]&.each do |position|
          position[:partition] ||= transport.partitioner.only(position[:collection], timeout)
        end
        return transport.call(rpc, fields, timeout, **options) unless writes?(fields)

        transport.write(rpc, fields, timeout, **options)
      end

      # An idempotency key is written too, unless the commit only asks for it.
      def self.writes?(fields)
        operations = fields.values_at(:operations, :otherwise, :positions, :appends).compact.flatten
        return operations.any? { !_1.key?(:get) } unless fields[:idempotency_key]

        operations.any? || fields.fetch(:comparisons, []).any?
      end

      # The answer with which the run has met a conflict, or nil. It may name a queue.
      attr_reader :conflict

      def initialize(transport, timeout, turn, queued_deadline)
        @transport = transport
        @timeout = timeout
        @turn = turn
        @queued_deadline = queued_deadline
        @conflict = nil
      end

      # Checks reads, and perhaps makes another. That keeps the turn, unless it is a conflict.
      def read(**fields)
        fields.update(within_run: true, turn: @turn)
        @transport.call(Api::TXN[:commit], fields, @timeout)
      end

      # Sends a commit that ends the turn. Others wait for a turn, so it passes a burst.
      def commit(**fields)
        fields[:turn] = @turn
        @turn = nil
        return send_commit(fields) if fields[:turn]

        seconds = [@queued_deadline - Clock.now, @timeout].max
        @transport.commit_gate.pass(@transport.scope, seconds) { send_commit(fields, place: _1) }
      end

      # Notes the conflict with which the run and its turn are over.
      def lose(response)
        @conflict = response
        @turn = nil
      end

      # Lets the next transaction run, if this one still has its turn.
      def end_turn
        turn = @turn or return
        @turn = nil
        @transport.call(Api::TXN[:commit], { turn: }, [@timeout, END_TURN_SECONDS].min)
      rescue Error
        nil
      end

      private

      def send_commit(fields, **options)
        RunCommits.commit(@transport, fields, @timeout, queued_deadline: @queued_deadline,
                                                        **options)
      end
    end
  end
end
