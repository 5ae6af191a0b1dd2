# frozen_string_literal: true

# This file turns the responses about keys into results.

module Rasputin
  module Internal
    # A number that is not set becomes nil, and so does a value that is left out [L-9].
    #
    # Results are made from the Hash of a response, because protobuf's object for each inner message
    # costs three times as much. Its newer versions leave 0, false and "" out of that Hash.
    module KeyMessages
      KINDS = %i[get set cas delete add].freeze
      EMPTY = "".b.freeze

      module_function

      # Takes the response to one of KINDS, and the fields of its request.
      def result(kind, response, fields)
        case kind
        when :get then get(response, fields)
        when :set then set(response)
        when :cas then cas(response)
        when :add then AddResult.new(sum: response[:sum] || 0, version: response[:version] || 0)
        else delete(response)
        end
      end

      # Takes a result of a batch, a commit or a pipeline. It returns a Failure for an error.
      def outcome(kind, result, fields)
        response = result[kind]
        return result(kind, response, fields) if response

        result[:error] ? Failure.of_operation(result[:error]) : Failure.broken
      end

      def kind_of(operation) = KINDS.find { |kind| operation.key?(kind) }

      def get(response, fields)
        entry(response, fields[:key], response[:value_omitted]) if response[:found]
      end

      def entry(row, key, omitted)
        Entry.of(key, (row[:value] || EMPTY unless omitted), row[:version] || 0,
                 row[:expires]&.nonzero?, row[:lease_id]&.nonzero?)
      end

      def set(response) = SetResult.of(response[:version] || 0, response[:early] || false)

      def cas(response)
        found = response[:found] || false
        value_omitted = response[:value_omitted] || false
        CompareAndSetResult.new(success: response[:success] || false, found:, value_omitted:,
                                version: response[:version]&.nonzero?,
                                value: (response[:value] || EMPTY if found && !value_omitted))
      end

      def delete(response)
        found = response[:found] || false
        value_omitted = response[:value_omitted] || false
        previous_value = (response[:previous_value] || EMPTY if found && !value_omitted)
        DeleteResult.new(found:, value_omitted:, version: response[:version]&.nonzero?,
                         previous_version: response[:previous_version]&.nonzero?, previous_value:)
      end

      def results_of(response) = response.to_h[:results] || []

      def committed(response, fields)
        success = response.success
        results = fields[success ? :operations : :otherwise].zip(results_of(response))
        results.map! do |operation, result|
          kind = kind_of(operation)
          outcome = result ? outcome(kind, result, operation[kind]) : Failure.broken
          outcome.is_a?(Failure) ? outcome.to_error : outcome
        end
        CommitResult.new(success:, version: response.version, results:,
                         repeated: response.repeated,
                         appended: LogMessages.items([response], "appended", LogAppended),
                         failed_comparison: (response.failed_comparison unless success))
      end

      def change(change, keys_only)
        key = change.key
        deleted = change.deleted
        position = change.position
        previous = change.previous
        KeyChange.new(key:, value: (change.value unless deleted || keys_only), deleted:,
                      version: change.version, expires: change.expires.nonzero?,
                      lease: change.lease_id.nonzero?, position: (position unless position.empty?),
                      expired: change.expired, transaction: change.transaction.nonzero?,
                      previous: previous && entry(previous.to_h, key, keys_only))
      end

      def subscriber(message)
        user, start, stop = %w[user start end].map { message[_1] unless message[_1].empty? }
        Subscriber.new(name: message.name, user:, start:, stop:, complete_to: message.complete_to,
                       lag: message.lag_ms / 1000.0)
      end
    end
  end
end
