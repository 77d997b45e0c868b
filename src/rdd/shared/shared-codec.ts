import v8 from 'node:v8'
import { orUndefined } from '../../base/fallbacks.ts'
import { ShoalError } from '../../base/errors.ts'
import {
  captureTraced,
  declaredIn,
  encodeClosure,
  isPlainData,
  packagesInBytes,
  deserializeValue,
  type CaptureOptions,
  type CaptureTrace,
  type TracedClosure,
} from '../../closure/index.ts'

/**
 * Serializes broadcast values and accumulator updates. Plain data uses V8's serializer, which is ten times faster.
 * Values with classes or functions use closure serialization.
 */

const PLAIN = 0
const GRAPH = 1

export interface ValueOptions extends Pick<CaptureOptions, 'globals' | 'classes'> {
  /** For error messages: "broadcast()". */
  operator: string
  /** Bytes of one value. */
  maxBytes: number
}

/**
 * @throws VALUE_REFUSED if the value exceeds `maxBytes` or refers to another shared variable; CLOSURE_REFUSED if it is
 * not serializable
 */
export function encodeValue(value: unknown, options: ValueOptions): Uint8Array {
  return encodeShared(value, options).bytes
}

export interface EncodedValue {
  bytes: Uint8Array
  /** The value has no code, and reading it never changes it. */
  isPlain: boolean
  traces: CaptureTrace[]
  /** The ids of the registered classes that it uses. */
  classes: string[]
}

/** Like `encodeValue`. */
export function encodeShared(value: unknown, options: ValueOptions): EncodedValue {
  let hasState = false
  // A global or sticky pattern remembers where it has matched.
  const isData = isPlainData(value, pattern => (hasState ||= pattern.global || pattern.sticky))
  // V8's serializer refuses `Temporal` values, and deep ones because it is recursive. The closure serializer takes both.
  const plain = isData ? orUndefined(() => v8.serialize(value)) : undefined
  const graph = plain === undefined ? graphOf(value, options) : undefined
  const bytes = plain ?? encodeClosure(graph!)
  if (bytes.byteLength > options.maxBytes) {
    throw refused(options, `it takes ${bytes.byteLength} bytes, and ${options.maxBytes} are the most`)
  }
  const whole = new Uint8Array(bytes.byteLength + 1)
  whole[0] = plain === undefined ? GRAPH : PLAIN
  whole.set(bytes, 1)
  if (graph !== undefined) packagesInBytes.set(whole, graph.packages)
  return {
    bytes: whole,
    isPlain: isData && !hasState,
    traces: graph ? [graph.trace] : [],
    classes: declaredIn(graph?.nodes ?? []),
  }
}

/** Returns a deep copy that shares no memory with `bytes`. @throws BAD_MESSAGE unless `encodeValue` wrote them */
export function decodeValue(bytes: Uint8Array): unknown {
  // Views of memory that other threads read, too, must not reach the user's code.
  const own = new Uint8Array(bytes.subarray(1))
  if (bytes[0] === GRAPH) return deserializeValue(own)
  if (bytes[0] === PLAIN) return v8.deserialize(own)
  throw new ShoalError('BAD_MESSAGE', { type: 'shared value', reason: `a value of kind ${bytes[0]}` })
}

function graphOf(value: unknown, options: ValueOptions): TracedClosure {
  // A refusal adds the parentheses itself.
  const operator = options.operator.replace(/\(\)$/, '')
  const captured = captureTraced(value, { ...options, operator, maxNodes: Infinity })
  if (captured.shared.length > 0) {
    throw refused(options, 'it refers to another broadcast or accumulator; capture both in the function')
  }
  return captured
}

function refused({ operator }: { operator: string }, reason: string): ShoalError<'VALUE_REFUSED'> {
  return new ShoalError(
    'VALUE_REFUSED',
    { value: operator, reason },
    `${operator}: the value cannot be shared: ${reason}`,
  )
}
