# frozen_string_literal: true

# This file turns the results of the library into the JSON of the driver's protocol.

# The fields of most results have the same names on both sides.
module Wire
  module_function

  def of(result)
    case result
    when Rasputin::Value then of(fields(result))
    when Hash then result.transform_values { |field| of(field) }
    when Array then result.map { |item| of(item) }
    when String then result.encoding == Encoding::BINARY ? [result].pack("m0") : result
    when Symbol then result.name.upcase
    when Time then (result.to_r * 1000).to_i
    else result
    end
  end

  def fields(result)
    fields = result.to_h.transform_keys(time: :time_ms)
    fields.key?(:histogram) ? fields.merge(fields.delete(:histogram).to_h) : fields
  end

  def outcome(result)
    return { ok: of(result) } unless result.is_a?(Rasputin::Error)

    names = %i[code reason message oldest_version oldest_offset end_offset]
    error = names.to_h { |name| [name, result.public_send(name)] }
    error[:conflict] = result.conflict&.to_h&.transform_keys(stop: :end)
    { error: of({ **error, outcome_unknown: result.outcome_unknown? }) }
  end
end
