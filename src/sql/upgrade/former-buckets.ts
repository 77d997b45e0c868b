import { LRUCache } from 'lru-cache'
import { ShoalError } from '../../base/errors.ts'
import { DUCKDB_PACKAGE, type Cut } from '../../rdd/plan/fragment.ts'
import { containsKind, type TypedColumn } from '../../rows/types/data-type.ts'
import type { Database } from '../duckdb/database.ts'
import { folded, identifier, noRows } from '../duckdb/sql-text.ts'
import type { TypedFragment } from '../duckdb/typed-plan.ts'
import { boundCallsIn, type BoundCall } from '../parser/binding/bound-calls.ts'
import { edited, type Edit } from '../parser/text/source-text.ts'
import { argumentsAt, calledIn, isSign, isWord, tokensOf, type Token } from '../parser/text/tokens.ts'
import { mentionsKind } from '../parser/tree.ts'

/**
 * Makes a plan of DuckDB 1.5 put each row into the bucket or range in which 1.5 puts it. The plan lists the buckets that
 * were filled, and peers of 0.8.0 may write or read the same shuffle.
 *
 * DuckDB 2.0 normalizes an interval by rounding down, where 1.5 rounds towards zero, so `hash` and `normalized_interval` differ
 * once a part is negative. Those are restored. The other types that it hashes differently are rare as keys, and are refused.
 *
 *   hash(id, span)             →  hash(id, ‹the integer whose hash is the one that span had›)
 *   normalized_interval(span)  →  (‹span with its parts rounded towards zero›)
 */

type Input = TypedFragment['inputs'][number]

const REFUSED_KINDS = ['timetz', 'bit', 'variant'] as const
const MICROS_PER_DAY = 86_400_000_000
/** `hash` multiplies integers by 0xd6e8feb86659fd93. This is the inverse, modulo 2^64. */
const INVERSE = 0xcfee_444d_8b59_a89bn

/** The text before and after an expression. */
type Wrapper = readonly [before: string, after: string]

/** Applies functions of `v` in turn, and evaluates each value once. */
function applying(...bodies: string[]): Wrapper {
  const after = bodies.map(body => `, lambda v: ${body})`).join('')
  return [`${'list_transform('.repeat(bodies.length)}[`, `]${after}[1]`]
}

const MICROS = 'hour(v) * 3600000000 + minute(v) * 60000000 + microsecond(v)'
const NORMALIZED_PARTS = [
  `{m: year(v) * 12 + month(v), d: day(v) + (${MICROS}) // ${MICROS_PER_DAY}, us: (${MICROS}) % ${MICROS_PER_DAY}}`,
  `{m: v['m'] + v['d'] // 30, d: v['d'] % 30, us: v['us']}`,
]
const SHIFTED = 'xor(v, v >> 32)'
const UNMIXED = `(${SHIFTED}::UHUGEINT * ${INVERSE}::UHUGEINT % ${2n ** 64n}::UHUGEINT)::UBIGINT`

const FORMER_NORMALIZED = applying(
  ...NORMALIZED_PARTS,
  `to_months(v['m']::INTEGER) + to_days(v['d']::INTEGER) + to_microseconds(v['us'])`,
)
/** The integer that has the interval's former hash. It combines with other arguments as the interval did. */
const FORMER_HASHED = applying(
  ...NORMALIZED_PARTS,
  `if(v['us'] IS NULL, NULL, xor(xor(hash(v['m']), hash(v['d'])), hash(v['us'])))`,
  UNMIXED,
  UNMIXED,
  SHIFTED,
)

/** All tasks of a step have the same texts. The size is counted in characters. */
const restoredTexts = new LRUCache<string, string>({
  maxSize: 2_000_000,
  sizeCalculation: (_, key) => 200 + key.length,
})

/** The database must have the fragment's parameters and functions. @throws PACKAGE_MISSING */
export async function withFormerBuckets(fragment: TypedFragment, database: Database): Promise<TypedFragment> {
  const { sql, columns, output } = fragment
  const inputs: Input[] = []
  for (const input of fragment.inputs) inputs.push(await restoredInput(input, database))
  return {
    ...fragment,
    sql: await restoredQuery(sql, inputs, database),
    inputs,
    output:
      output.kind === 'exchange'
        ? { ...output, cut: await restoredCut(output.cut, columns, database) }
        : output,
  }
}

async function restoredCut(cut: Cut, columns: readonly TypedColumn[], database: Database): Promise<Cut> {
  if (cut.by === 'hash') return { ...cut, hash: await restoredExpression(cut.hash, columns, database) }
  return cut.by === 'range' ? { ...cut, key: await restoredExpression(cut.key, columns, database) } : cut
}

async function restoredInput(input: Input, database: Database): Promise<Input> {
  const restored = (where: string): Promise<string> => restoredExpression(where, input.columns, database)
  let { source } = input
  if (source.kind === 'files') {
    const ranges = await Array.fromAsync(source.ranges, part =>
      Array.fromAsync(part, async each =>
        each.where ? { ...each, where: await restored(each.where) } : each,
      ),
    )
    source = { ...source, ranges }
  }
  return { ...input, source, ...(input.where && { where: await Array.fromAsync(input.where, restored) }) }
}

async function restoredExpression(
  text: string,
  columns: readonly TypedColumn[],
  database: Database,
): Promise<string> {
  const before = 'SELECT '
  const after = ' FROM __keyed'
  const query = await restoredQuery(before + text + after, [{ name: '__keyed', columns }], database)
  return query.slice(before.length, -after.length)
}

async function restoredQuery(
  sql: string,
  tables: readonly { name: string; columns: readonly TypedColumn[] }[],
  database: Database,
): Promise<string> {
  if (!calledIn(sql).some(name => name === 'hash' || name === 'normalized_interval')) return sql
  // The task replaces them with the views of its inputs.
  const views = tables.map(
    ({ name, columns }) => `CREATE OR REPLACE TEMP VIEW ${identifier(name)} AS ${noRows(columns)}`,
  )
  const key = [...views, sql].join(';')
  let restored = restoredTexts.get(key)
  if (restored === undefined) {
    for (const view of views) await database.run(view)
    const tokens = tokensOf(sql)
    const calls = await boundCallsIn(sql, database)
    const types = tables.flatMap(({ columns }) => columns.map(({ type }) => type))
    if (calls === undefined && types.some(type => containsKind(type, 'interval', ...REFUSED_KINDS)))
      throw hashesDifferently('some of its columns')
    const hashes = calls?.filter(({ name }) => name === 'hash') ?? []
    const edits = hashes.flatMap(call => hashEdits(call, sql, tokens))
    // DuckDB may bind a call several times.
    const distinct = new Map(edits.map(edit => [edit.start, edit])).values()
    restored = edited(sql, [...distinct, ...normalizationEdits(tokens)]).sql
    restoredTexts.set(key, restored)
  }
  return restored
}

/** @throws PACKAGE_MISSING */
function hashEdits({ location, operands }: BoundCall, sql: string, tokens: readonly Token[]): Edit[] {
  const refused = REFUSED_KINDS.find(kind => mentionsKind(operands, kind))
  if (refused !== undefined) throw hashesDifferently(`${refused.toUpperCase()} values`)
  if (!operands.some(({ return_type }) => mentionsKind(return_type, 'interval'))) return []
  const start = Buffer.from(sql).toString('utf8', 0, Math.min(location, Buffer.byteLength(sql))).length
  const at = tokens.findIndex(token => token.start === start)
  const items = isCallAt(tokens, at, 'hash') ? argumentsAt(tokens, at + 1).items : []
  const areWritten = items.length === operands.length && !items.flat().some(token => isWord(token, 'columns'))
  return operands.flatMap(({ return_type }, index) => {
    if (!mentionsKind(return_type, 'interval')) return []
    if (return_type?.id !== 'INTERVAL' || !areWritten) throw hashesDifferently('intervals among other values')
    return wrapping(items[index]!, FORMER_HASHED)
  })
}

function normalizationEdits(tokens: readonly Token[]): Edit[] {
  return tokens.flatMap(({ start, end }, at) =>
    isCallAt(tokens, at, 'normalized_interval')
      ? [
          { start, end, text: '' },
          ...argumentsAt(tokens, at + 1).items.flatMap(item => wrapping(item, FORMER_NORMALIZED)),
        ]
      : [],
  )
}

function isCallAt(tokens: readonly Token[], at: number, name: string): boolean {
  return folded(tokens[at]?.value ?? '') === name && isSign(tokens[at + 1], '(')
}

function wrapping(expression: readonly Token[], [before, after]: Wrapper): Edit[] {
  const { start } = expression[0]!
  const { end } = expression.at(-1)!
  return [
    { start, end: start, text: before },
    { start: end, end, text: after },
  ]
}

/** With this error, the leader tries the other peers, which may still have 0.8.0. */
function hashesDifferently(values: string): ShoalError {
  const text =
    `the query was planned with DuckDB 1.5, which hashes ${values} differently from the peers' DuckDB: ` +
    `upgrade Shoal in your program, and run the query again`
  return new ShoalError('PACKAGE_MISSING', { package: DUCKDB_PACKAGE, peer: '', wanted: '1.5' }, text)
}
