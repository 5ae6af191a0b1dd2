# frozen_string_literal: true

# This file lets one thread end the calls and the pauses of others [L-2].

module Rasputin
  module Internal
    # A client has a scope, and its iterators, leases, pipelines and uploads have children of it.
    # It is thread-safe.
    class Scope
      def initialize
        @lock = Mutex.new
        @wake = ConditionVariable.new
        @members = {}.compare_by_identity
        @children = nil
        @cancelled = false
      end

      def cancelled? = @cancelled

      # Children are held weakly, so the garbage collector ends an iterator that was dropped.
      def child
        child = Scope.new
        @lock.synchronize { (@children ||= ObjectSpace::WeakMap.new)[child] = child }
        child.cancel if @cancelled
        child
      end

      # The member's method cancel is called when the scope is cancelled, or now if it already is.
      def add(member)
        member.cancel unless @lock.synchronize { !@cancelled && (@members[member] = true) }
      end

      def remove(member) = @lock.synchronize { @members.delete(member) }

      def cancel
        Thread.handle_interrupt(Workers::DEFERRED) do
          members = @lock.synchronize do
            @cancelled = true
            @wake.broadcast
            @members.keys.concat(@children&.values || [])
          end
          members.each(&:cancel)
        end
      end

      # Sleeps, and returns false as soon as the scope is cancelled.
      def pause(seconds)
        !@lock.synchronize { Clock.await(@wake, @lock, seconds) { @cancelled } }
      end
    end
  end
end
