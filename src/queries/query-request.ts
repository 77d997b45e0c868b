import { z } from 'zod'
import { ShoalError, toWire } from '../base/index.ts'

type Value = null | boolean | number | bigint | string | Value[]

const value: z.ZodType<Value> = z.lazy(() =>
  z.union([z.null(), z.boolean(), z.number(), z.bigint(), z.string(), z.array(value)]),
)

const schema = z.strictObject({
  sql: z.string('expected the text of a statement'),
  values: z
    .union(
      [z.array(value), z.record(z.string(), value)],
      'expected an array or an object of values, each null, a boolean, a number, a string or an array of these',
    )
    .nullish(),
  timeZone: z.string().nullish(),
  escapeFormulas: z.boolean().nullish(),
  jobGroup: z.string().max(200).nullish(),
})

export type QueryRequest = z.infer<typeof schema>

/** Parses the body of `POST /api/v1/sql`. @throws BAD_MESSAGE */
export function parseRequest(body: Uint8Array): QueryRequest {
  let parsed: z.ZodSafeParseResult<QueryRequest>
  try {
    parsed = schema.safeParse(
      JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(body), exactIntegers),
    )
  } catch (error) {
    throw badRequest(error instanceof RangeError ? 'it is nested too deeply' : toWire(error).message)
  }
  if (parsed.success) return parsed.data
  const { path, message } = parsed.error.issues[0]!
  throw badRequest(path.length === 0 ? message : `${path.join('.')}: ${message}`)
}

/** As a double, an id of 64 bits would be rounded, and match another row. */
function exactIntegers(_key: string, parsed: unknown, { source = '' }: { source?: string } = {}): unknown {
  const isRounded = typeof parsed === 'number' && !Number.isSafeInteger(parsed) && /^-?\d+$/.test(source)
  return isRounded ? BigInt(source) : parsed
}

function badRequest(reason: string): ShoalError<'BAD_MESSAGE'> {
  return new ShoalError(
    'BAD_MESSAGE',
    { type: 'POST /api/v1/sql', reason },
    `the body must be JSON such as {"sql": "select $1", "values": [42]}: ${reason}`,
  )
}
