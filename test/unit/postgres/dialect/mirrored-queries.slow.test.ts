import { types, type Client } from 'pg'
import { beforeAll, describe, expect, test } from 'vitest'
import { literal } from '../../../../src/sql/duckdb/sql-text.ts'
import { testsPostgres, usePostgres } from '../../../support/postgres-server.ts'
import {
  DEFINITIONS,
  MIRRORED_TYPES,
  type MirroredType,
} from '../../../support/postgres/dialect/mirrored-types.ts'
import { isClose } from '../../../support/postgres/dialect/twins.ts'
import { connectTo, useListener } from '../../../support/postgres/use-listener.ts'
import { runs } from '../../../support/seeds.ts'
import { Dice } from '../../../support/sql/dice.ts'

const QUERY_COUNT = runs(14, 140)
/** The share of a type's queries that may be refused. */
const REFUSED_MAX = 0.15
const FIRST_USER_OID = 16_384

/** Each level of `compares` adds to those before it. `$t` is the table. */
const GRAMMAR = {
  none: {
    same: 'a; b; a; b; list[1]; coalesce(#same, #same); case when #bool then #same else #same end; coalesce(#same, #literal)',
    any: `#same; #same::text; to_json(#same); json_build_object('k', #same); list; cardinality(list)`,
    bool: 'id < 9; part = 1; #same is null; not #bool; #bool or #bool',
    // A mirror has no domains, so an array of the domain `b` would have another type.
    total: 'count(#same); array_agg(coalesce(#same, a) order by id); json_agg(#same order by id)',
    query: `select * from $t where #bool order by id; select id, #any, #any from $t where #bool order by id;
      select part, #total, #total from $t group by part order by part;
      select id, a, #any, count(*) from $t, generate_series(1, 2) group by id order by id;
      select row_to_json(r) from (select id, #same as x from $t) r order by id;
      select id, x from (select id, #same as x from $t union all select -id, #same from $t) u order by id;
      select id, u.x from $t, unnest(list) with ordinality u(x, n) order by id, n`,
  },
  equality: {
    same: 'nullif(#same, #same)',
    bool: '#same = #literal; #same <> #same; #same in (#literal, #literal); #same is distinct from #same',
    query: `select l.id, r.id from (select id, #same as x from $t) l join $t r on l.x = r.b order by 1, 2;
      select id, #bool, case #same when #literal then 1 else 0 end from $t order by id`,
  },
  order: {
    same: 'least(#same, #same); greatest(#same, #literal)',
    bool: '#same < #same; #same >= #literal; #same between #literal and #literal; #same = any(list); #same in (select b from $t where id < 5)',
    total: 'count(distinct #same); array_agg(id order by #same desc, id)',
    query: `select id, a from $t order by #same desc nulls last, id limit 9;
      select #same, count(*), #total from $t group by 1 order by 1;
      select id, rank() over (order by #same), lag(#same) over (partition by #same order by id) from $t order by id;
      select #same from $t union select #same from $t order by 1;
      select distinct on (a) a, id from $t order by a, id desc`,
  },
}

function formsOf(type: MirroredType, symbol: string): string[] {
  const { same, derived, conditions, aggregates = 'min(#same); max(#same)', compares = 'order' } = type
  const own = { same, any: derived, bool: conditions, total: aggregates }
  const levels = Object.values(GRAMMAR).slice(0, Object.keys(GRAMMAR).indexOf(compares) + 1)
  return [...levels, own].flatMap(
    (level: Record<string, string | undefined>) => level[symbol]?.split(/;\s+/) ?? [],
  )
}

/** @param values Gets the values of the parameters. */
function expand(template: string, type: MirroredType, dice: Dice, depth: number, values: string[]): string {
  return template.replaceAll(/#(\w+)/g, (_, symbol: string) => {
    if (symbol === 'literal') {
      const value = dice.one(...type.values, ...(type.literals ?? []))
      return dice.chance(0.3) ? `$${values.push(value)}` : literal(value)
    }
    const forms = formsOf(type, symbol).filter(each => depth > 0 || !/#\w/.test(each))
    return `(${expand(dice.one(...forms), type, dice, depth - 1, values)})`
  })
}

/** Inserts rows with these ids. */
function rowsOf({ sql, values }: MirroredType, dice: Dice, first: number, count: number): string {
  const value = () => dice.one('null', ...values.map(literal))
  const list = () => (dice.chance(0.1) ? 'null' : `array[${dice.several(0, 3, value).join()}]::${sql}[]`)
  return Array.from(
    { length: count },
    (_, at) => `(${first + at}, ${at % 3}, ${value()}, ${value()}, ${list()})`,
  ).join()
}

async function outcomeOf(client: Client, text: string, values: string[]) {
  try {
    const { fields, rows } = await client.query<(string | null)[]>({
      text,
      values,
      rowMode: 'array',
      types: { getTypeParser: () => String },
    })
    // The two servers number their enums differently.
    const oids = fields.map(({ dataTypeID }) => (dataTypeID < FIRST_USER_OID ? dataTypeID : 'user-defined'))
    return { names: fields.map(({ name }) => name), oids, rows }
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error
    return { sqlstate: error.code, message: error.message }
  }
}

type Outcome = Awaited<ReturnType<typeof outcomeOf>>

/** The dialect gives a numeric 15 digits if it is a quotient, and the column's final zeros beside a literal, also in JSON. */
function withDigitsOf(expected: Outcome, actual: Outcome, { sql }: MirroredType): Outcome {
  if (actual.rows === undefined) return actual
  const withoutZeros = (text: string | null) => text?.replaceAll(/\.0+\b|(?<=\.\d*[1-9])0+\b/g, '')
  const rows = actual.rows.map((cells, row) =>
    cells.map((cell, column) => {
      const wanted = expected.rows?.[row]?.[column] ?? null
      const oid = actual.oids[column]
      const isSame =
        oid === types.builtins.NUMERIC
          ? isClose(cell, wanted)
          : oid !== types.builtins.TEXT &&
            sql.startsWith('numeric(') &&
            withoutZeros(cell) === withoutZeros(wanted)
      return isSame ? wanted : cell
    }),
  )
  return { ...actual, rows }
}

describe.runIf(testsPostgres)('a mirror with sourceTypes', () => {
  const postgres = usePostgres()
  const server = useListener()
  beforeAll(async () => void (await postgres().client.query(`${DEFINITIONS}; set timezone = 'UTC'`)))

  test.for(MIRRORED_TYPES.map((type, seed) => ({ ...type, seed })))(
    "of $sql has its source's answers to random queries",
    { timeout: runs(120_000, 900_000) },
    async type => {
      const { url, client: source } = postgres()
      const dice = new Dice(type.seed)
      const table = `mirrored_${type.seed}`
      const domain = `domain_${type.seed}`
      const mirror = () => server.peer.mesh.mirrorPostgres(url, table, { into: table, sourceTypes: true })
      await source.query(`create domain ${domain} as ${type.sql};
        create table ${table} (id int primary key, part int, a ${type.sql}, b ${type.isEnum ? type.sql : domain}, list ${type.sql}[]);
        insert into ${table} values ${rowsOf(type, dice, 1, 16)}`)
      await mirror()
      await source.query(
        `delete from ${table} where id = 3; insert into ${table} values ${rowsOf(type, dice, 17, 8)}`,
      )
      expect(await mirror()).toMatchObject({ isIncremental: true })

      const { client: dashboard } = await connectTo(server.url(), 'shoal_pg')
      const queries = formsOf(type, 'query')
      const refusals: string[] = []
      for (let at = 0; at < QUERY_COUNT; at++) {
        const values: string[] = []
        const text = expand(queries[at % queries.length]!, type, dice, 2, values).replaceAll('$t', table)
        const sql = `${text} ${JSON.stringify(values)}`
        const [expected, actual] = [
          await outcomeOf(source, text, values),
          await outcomeOf(dashboard, text, values),
        ]
        expect(expected.message, sql).toBeUndefined()
        if (actual.sqlstate === '0A000') {
          expect(actual.message, sql).toMatch(/\S.* not supported/)
          refusals.push(`${actual.message}: ${sql}`)
          continue
        }
        expect.soft(withDigitsOf(expected, actual, type), sql).toEqual(expected)
      }
      expect(refusals.length / QUERY_COUNT, refusals.join('\n')).toBeLessThanOrEqual(REFUSED_MAX)
    },
  )
})
