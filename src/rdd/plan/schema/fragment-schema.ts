import { z } from 'zod'
import type { Cut, Fragment, FragmentOutput, InputSource, Scan, TableVersion } from '../fragment.ts'

/** The parts of a plan that name stored files and SQL over them. */

const count = z.number().int().nonnegative()
const text = z.string()
const texts = z.array(text)
const columns = z.array(z.object({ name: text, type: text }))

export const storedBlock = z.object({ blockId: text, bytes: count, offset: count.exactOptional() })
export const storedFile = z.object({ path: text, fileId: text, blocks: z.array(storedBlock) })
export const fileRange = z.object({ file: count, start: count, end: count })

const valueCheck = z.object({
  column: text,
  path: texts,
  kind: z.enum(['parsed', 'empty', 'double', 'widened']),
  type: text,
  format: text.exactOptional(),
  marks: z.object({ decimal: text, thousands: text }).exactOptional(),
  mayRound: z.boolean().exactOptional(),
})

export const tableVersion: z.ZodType<TableVersion> = z.object({
  path: text,
  id: text,
  version: count,
  isLatest: z.boolean(),
})

const scan: z.ZodType<Scan> = z.object({
  format: z.enum(['parquet', 'csv', 'json']),
  encoding: text,
  files: z.array(
    storedFile.extend({
      reading: count,
      constants: z.array(text.nullable()),
      footer: z.instanceof(Uint8Array).exactOptional(),
    }),
  ),
  readings: z.array(
    z.object({
      names: texts,
      options: texts,
      headOptions: texts,
      mayHaveMore: z.boolean().exactOptional(),
      quoting: z.object({ delimiter: text, quote: text, escape: text }).exactOptional(),
      headLines: count.exactOptional(),
      checks: z.array(valueCheck).exactOptional(),
      isLenient: z.boolean().exactOptional(),
      skipsEmptyRows: z.boolean().exactOptional(),
      footerLines: count.exactOptional(),
    }),
  ),
  constants: texts,
  guessedWhole: texts,
  paths: texts.exactOptional(),
  table: tableVersion.exactOptional(),
})

const source: z.ZodType<InputSource> = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('files'),
    scan,
    ranges: z.array(z.array(fileRange.extend({ where: text.exactOptional() }))),
  }),
  z.object({ kind: z.literal('exchange'), parent: count, buckets: z.array(z.array(count)) }),
])

const cut: z.ZodType<Cut> = z.discriminatedUnion('by', [
  z.object({ by: z.literal('nothing') }),
  z.object({ by: z.literal('part') }),
  z.object({ by: z.literal('hash'), hash: text, buckets: count.min(1), rowsMin: count }),
  z.object({ by: z.literal('range'), key: text, bounds: z.array(text.regex(/^[\dA-F]*$/)) }),
])

const output: z.ZodType<FragmentOutput> = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('rows'),
    options: z.object({
      integers: z.enum(['bigint', 'number']).exactOptional(),
      decimals: z.enum(['number', 'string']).exactOptional(),
      dates: z.enum(['date', 'string']).exactOptional(),
      asText: z.boolean().exactOptional(),
    }),
  }),
  z.object({
    kind: z.literal('exchange'),
    cut,
    sizesBucket: count,
    countsBuckets: z.literal(true).exactOptional(),
  }),
  z.object({
    kind: z.literal('file'),
    options: texts,
    partitionBy: texts.exactOptional(),
    statistics: z.boolean().exactOptional(),
  }),
  z.object({ kind: z.literal('columns') }),
])

export const fragment: z.ZodType<Fragment> = z.object({
  sql: text,
  inputs: z.array(z.object({ name: text, columns, source, where: texts.exactOptional() })),
  columns,
  fetchedBytes: count,
  weightBytes: count.exactOptional(),
  splitBy: z.array(z.object({ input: text, hash: text })).exactOptional(),
  peers: texts.exactOptional(),
  output,
  settings: z.object({ values: z.instanceof(Uint8Array), timeZone: text, version: text, nonce: text }),
})
