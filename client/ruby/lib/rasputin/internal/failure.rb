# frozen_string_literal: true

# This file describes how one attempt failed, and judges that by the table of [L-5].

module Rasputin
  module Internal
    # Attempts return a Failure instead of raising, because most failures lead to a repeat.
    class Failure
      CODES = %i[ok cancelled unknown invalid_argument deadline_exceeded not_found already_exists
                 permission_denied resource_exhausted failed_precondition aborted out_of_range
                 unimplemented internal unavailable data_loss unauthenticated].freeze
      # From such a clause on, a message denies a write or advises a repeat [L-6].
      DENIAL = /[:;]?[^:;]*\b(executed|again|retry|repeat|nothing)\b.*/m
      # It begins the error of a node that does not know a call or a field [L-36].
      UPGRADE_ADVICE = "upgrade the cluster, because this client needs at least version 0.6.0"
      UNCERTAIN_CODES = %i[cancelled deadline_exceeded unknown internal].freeze

      # A row of the table. The repeat is :yes, :no, :overload or :each_endpoint.
      Verdict = Struct.new(:repeat, :unknown, :move_on)
      ELSEWHERE = Verdict.new(:yes, false, true).freeze
      HERE = Verdict.new(:yes, false, false).freeze
      LOST = Verdict.new(:yes, true, true).freeze
      EACH_ENDPOINT = Verdict.new(:each_endpoint, false, true).freeze
      REFUSED = Verdict.new(:no, false, false).freeze
      ABANDONED = Verdict.new(:no, true, false).freeze
      FOREIGN = Verdict.new(:no, true, true).freeze

      BY_REASON = {
        not_leader: ELSEWHERE, store_unreachable: ELSEWHERE, deadline_exceeded: ELSEWHERE,
        range_mismatch: HERE, clocks_differ: HERE, conflict: HERE,
        overloaded: Verdict.new(:overload, false, false).freeze,
        outcome_unknown: LOST, session_expired: ABANDONED,
        not_initialized: EACH_ENDPOINT, unauthenticated: EACH_ENDPOINT
      }.freeze
      WITHOUT_DETAIL = {
        unauthenticated: EACH_ENDPOINT, unimplemented: EACH_ENDPOINT, permission_denied: REFUSED,
        unavailable: LOST, **UNCERTAIN_CODES.to_h { |code| [code, LOST] }
      }.freeze

      CLASS_BY_REASON = {
        overloaded: OverloadedError, quota_exceeded: QuotaExceededError,
        history_gone: HistoryGoneError, offset_out_of_range: OffsetOutOfRangeError,
        object_gone: ObjectGoneError
      }.freeze
      CLASS_BY_CODE = {
        invalid_argument: InvalidArgumentError, not_found: NotFoundError,
        already_exists: AlreadyExistsError, failed_precondition: FailedPreconditionError,
        unavailable: UnavailableError, deadline_exceeded: DeadlineExceededError,
        unauthenticated: UnauthenticatedError, permission_denied: PermissionDeniedError,
        data_loss: DataLossError
      }.freeze

      class << self
        # Takes the status with which gRPC has ended a call.
        def of_status(status)
          of(status.code, status.details, detail_of(status.metadata["grpc-status-details-bin"]))
        end

        # Takes the error of one operation of a batch or a pipeline, as a Hash.
        def of_operation(fields)
          error = Api::OPERATION_ERROR.new(fields)
          of(error.code, error.message, error.detail)
        end

        def of(number, message, detail)
          code = (CODES[number] if number.positive?) || :unknown
          text = message.to_s.dup.force_encoding(Encoding::UTF_8).scrub
          new(code, reason_of(detail), text.empty? ? "the call ended with #{code}" : text, detail:)
        end

        def closed(sent:)
          new(:cancelled, nil, "the client or its pipeline is closed",
              verdict: sent ? ABANDONED : REFUSED, closed: true)
        end

        def interrupted
          new(:cancelled, nil, "the call was interrupted", verdict: Verdict.new(:yes, true, false))
        end

        # Returns an error with the key that an error's detail or a commit's answer names [L-46].
        def conflict_error(message, source)
          if (named = source.conflict)
            message += "; the error's attribute conflict has the key"
            conflict = ConflictKey.new(collection: named.collection, key: named.key,
                                       stop: (named["end"] if named.is_interval))
          end
          ConflictError.new(message, code: :aborted, reason: :conflict, conflict:)
        end

        def unmet(message) = new(:failed_precondition, :failed_precondition, message)

        def silent = new(:deadline_exceeded, nil, "the node has not answered in time")

        def broken = new(:unavailable, nil, "the node has ended the call too early")

        def unsent
          new(:deadline_exceeded, :deadline_exceeded, "the time ran out before a node was asked")
        end

        private

        def detail_of(trailer)
          return unless trailer

          details = Api::STATUS.decode(Array(trailer).first).details
          found = details.find { |any| any.type_url.end_with?("/rasputin.v1.ErrorDetail") }
          found && Api::ERROR_DETAIL.decode(found.value)
        rescue Google::Protobuf::ParseError
          nil
        end

        # Protobuf gives a number instead of a Symbol for a reason that it does not know.
        def reason_of(detail)
          reason = detail&.reason
          return if !reason.is_a?(Symbol) || reason == :ERROR_REASON_UNSPECIFIED

          reason.name.delete_prefix("ERROR_REASON_").downcase.to_sym
        end
      end

      attr_reader :code, :reason, :message
      # It is the endpoint at which the TLS handshake has failed, or nil.
      attr_reader :unreached, :handshake_at

      def initialize(code, reason, message, detail: nil, verdict: nil, closed: false,
                     unreached: nil, handshake_at: nil)
        @code = code
        @reason = reason
        @message = message
        @detail = detail
        @verdict = verdict || judge
        @closed = closed
        @unreached = unreached
        @handshake_at = handshake_at
      end

      def repeat = @verdict.repeat
      def unknown? = @verdict.unknown
      def move_on? = @verdict.move_on
      def closed? = @closed
      def bare? = @detail.nil?

      def retry_after
        advice = @detail&.retry_after
        advice ? advice.seconds + (advice.nanos / 1e9) : 0
      end

      def with_verdict(repeat, unknown:)
        Failure.new(code, reason, message, detail: @detail,
                                           verdict: Verdict.new(repeat, unknown, move_on?))
      end

      # Keeps a leader's refusal of the client from counting as that of an endpoint. Leaders get no
      # reads of an older state, so HISTORY_GONE is the refusal of another cluster [L-18].
      def at_leader
        return self unless repeat == :each_endpoint || reason == :history_gone

        Failure.new(:unavailable, :store_unreachable, "the leader refuses the client: #{message}")
      end

      # Returns the error for the user. It is told whether any attempt may have written [L-6].
      def to_error(maybe_written: false)
        return unknown_outcome if maybe_written && reason != :invalid_argument
        return Failure.conflict_error(message, @detail) if reason == :conflict

        type = closed? ? ClosedError : CLASS_BY_REASON[reason] || CLASS_BY_CODE[code] || Error
        too_old = code == :unimplemented || message.end_with?("is the client newer?")
        type.new(too_old ? "#{UPGRADE_ADVICE}: #{message}" : message, code:, reason:, **bounds)
      end

      private

      def judge
        return BY_REASON.fetch(reason, REFUSED) if reason
        return WITHOUT_DETAIL.fetch(code, FOREIGN) if bare?
        return ELSEWHERE if code == :unavailable

        UNCERTAIN_CODES.include?(code) ? LOST : REFUSED
      end

      def unknown_outcome
        cause = "#{(reason || code).upcase}: #{message}".scrub.sub(DENIAL, "")
        OutcomeUnknownError.new(
          "the write may or may not have been executed, so read before you write again; " \
          "the last attempt ended with #{cause}",
          code: :unknown, reason: reason == :session_expired ? reason : :outcome_unknown
        )
      end

      def bounds
        return {} if bare?

        case reason
        when :history_gone then { oldest_version: @detail.oldest_version }
        when :offset_out_of_range
          { oldest_offset: @detail.oldest_offset, end_offset: @detail.end_offset }
        else {}
        end
      end
    end
  end
end
