import type { Dice } from './dice.ts'
import { SCHEMAS } from './nasty-tables.ts'
import { RandomExpressions } from './random-expressions.ts'

/**
 * Random SELECTs over the tables of nasty-tables.ts, to test the optimizer rules for aggregates, SQL shorthands and
 * random functions. Each has a deterministic result.
 */

interface Source {
  name: string
  /** FROM and WHERE. */
  sql: string
  over: RandomExpressions
}

/** `e` is empty, and has the columns of `t`. */
function sourceOf(dice: Dice): Source {
  const name = dice.one('t', 't', 'u', 'u', 'v', 'v', 'e')
  const columns = SCHEMAS[name === 'e' ? 't' : name]!.map(([sql, kind]) => ({ sql, kind }))
  const over = new RandomExpressions(dice, columns)
  const conditions = [dice.maybe(0.3, () => over.condition()), dice.maybe(0.1, () => 'random() < 2')].filter(
    Boolean,
  )
  return {
    name,
    sql: `from ${name}${conditions.length > 0 ? ` where ${conditions.join(' and ')}` : ''}`,
    over,
  }
}

function aggregatesOf(dice: Dice, over: RandomExpressions): string[] {
  return dice.several(1, 3, () =>
    dice.rule(
      () => over.aggregate().sql,
      () => over.aggregate().sql,
      () => over.roughAggregate().sql,
      () => `approx_count_distinct(${over.value().sql})`,
      () => `count(distinct ${over.value().sql})`,
    ),
  )
}

export function groupingSets(dice: Dice): string {
  const { sql, over } = sourceOf(dice)
  const keys = [...new Set(dice.several(2, 3, () => over.column().sql))]
  const subset = (): string => `(${keys.filter(() => dice.chance(0.5)).join(', ')})`
  const by = dice.one(
    `rollup (${keys.join(', ')})`,
    `cube (${keys.join(', ')})`,
    `${keys[0]}, rollup (${keys.at(-1)}), ${keys[1] ?? keys[0]}`,
    `grouping sets ((${keys.join(', ')}), ${subset()}, ${subset()})`,
  )
  const grouping = `grouping(${dice.shuffled(keys).slice(0, dice.between(1, 2)).join(', ')})`
  const having = dice.maybe(
    0.3,
    () => ` having ${dice.one('count(*) > 1', `${grouping} > 0`, `${keys[0]} is null`)}`,
  )
  return `select ${[...keys, grouping, ...aggregatesOf(dice, over)].join(', ')} ${sql} group by ${by}${having}`
}

export function distinctAggregates(dice: Dice): string {
  const { sql, over } = sourceOf(dice)
  const keys = dice.several(0, 2, () => over.column().sql)
  const distinct = dice.several(2, 4, () => {
    const call = dice.one(
      `count(distinct ${over.value().sql})`,
      `count(distinct (${over.column().sql}, ${over.column().sql}))`,
      `${dice.one('sum', 'avg', 'var_pop', 'bit_xor')}(distinct ${over.value('small').sql})`,
    )
    return call + dice.maybe(0.3, () => ` filter (where ${over.condition()})`)
  })
  const others = dice.chance(0.6) ? aggregatesOf(dice, over) : []
  return `select ${[...keys, ...distinct, ...others].join(', ')} ${sql} group by all`
}

/** Groups by plain columns, among other keys, or DISTINCT aggregates of one column. */
export function plainGroups(dice: Dice): string {
  const { sql, over } = sourceOf(dice)
  const keys = [...new Set(dice.several(0, 3, () => (dice.chance(0.7) ? over.column() : over.value()).sql))]
  const value = over.column(dice.one('small', 'text')).sql
  const distinct = dice.several(keys.length === 0 ? 1 : 0, 2, () => {
    const filter = dice.maybe(0.3, () => ` filter (where ${over.condition()})`)
    return `${dice.one('count', 'count', 'max')}(distinct ${value})${filter}`
  })
  const others = dice.several(distinct.length === 0 ? 1 : 0, 2, () => over.aggregate().sql)
  const by = keys.length > 1 && dice.chance(0.2) ? `${keys[0]}, rollup (${keys.slice(1).join(', ')})` : 'all'
  return `select ${[...keys, ...distinct, ...others].join(', ')} ${sql} group by ${by}`
}

const OF_PAIRS =
  'corr covar_pop covar_samp regr_avgx regr_avgy regr_count regr_intercept regr_r2 regr_slope regr_sxx regr_sxy regr_syy'

export function statistics(dice: Dice): string {
  const { sql, over } = sourceOf(dice)
  const number = (): string => dice.one(over.value('small').sql, `${over.column('small').sql} / 10`, '0.1')
  const calls = dice
    .shuffled(OF_PAIRS.split(' '))
    .slice(0, 4)
    .map(name => `${name}(${number()}, ${number()})`)
  const items = [
    dice.maybe(0.6, () => over.column().sql),
    ...calls,
    `approx_count_distinct(${over.value().sql})`,
  ]
  return `select ${items.filter(Boolean).join(', ')} ${sql} group by all`
}

export function stars(dice: Dice): string {
  const { sql } = sourceOf(dice)
  const columns = dice.one(
    '*',
    `'^(id|k)$'`,
    `['k', 'id']`,
    '* exclude (id)',
    '* replace (id % 2 as id)',
    `lambda c: c like '%d'`,
  )
  const call = `${dice.one('min(', 'count(', 'count(distinct ')}columns(${columns}))`
  return dice.one(
    `select ${call} ${sql}`,
    `select k, ${call}::varchar as "of_\\0", count(*) ${sql} group by k having count(*) > 1`,
    `select * exclude (id), count(*) ${sql} group by all`,
    `select columns(${columns}) is null, sum(id) ${sql} group by all`,
    `select ${call} from t join (select id, n, d from u) u using (id)`,
  )
}

export function unionsByName(dice: Dice): string {
  const side = (): string => {
    const { sql, over } = sourceOf(dice)
    const names = dice.shuffled(['a', 'B', 'b c', 'id']).slice(0, dice.between(1, 3))
    const items = names.map(
      name => `${dice.chance(0.15) ? 'null' : over.value('small', 'text', 'decimal').sql} as "${name}"`,
    )
    return `(select ${dice.chance(0.2) ? 'id, k' : items.join(', ')} ${sql})`
  }
  const union = dice
    .several(2, 4, side)
    .reduce((all, next) => `${all} union ${dice.one('all', 'all', '')} by name ${next}`)
  return dice.one(union, `select count(columns(*)) from (${union})`)
}

export function pivots(dice: Dice): string {
  const { sql, over } = sourceOf(dice)
  const values = `${over.value().sql} as g, ${over.column('text', 'small', 'date').sql} as p, id % 2 as q, id as n`
  const on = dice.one('p', 'p, q', `p in ('a', '1', null), q`, 'q + 1', 'n in (1, 2, 99)')
  const using = dice.one(
    '',
    ' using sum(n)',
    ' using count(n) + 1 as c, max(n)',
    ' using count(distinct n)',
    ' using median(n)',
  )
  const pivot = `pivot (select ${values} ${sql}) on ${on}${using}${dice.one('', ' group by g')}`
  return dice.one(
    pivot,
    `with w as (${pivot}) select count(columns(*)) from w`,
    `from (${pivot}) z(first) where first is not null`,
  )
}

export function nullColumns(dice: Dice): string {
  const { sql, over } = sourceOf(dice)
  const inner = `select ${over.column().sql} as a, null as z, count(*) as n ${sql} group by 1`
  return dice.one(
    `select a, coalesce(z, 'text'), coalesce(z, date '2024-01-01') from (${inner})`,
    `select count(z), coalesce(max(z), 'text'), sum(n) from (${inner})`,
    `with w as (${inner}) select p.n, coalesce(q.z, 'text') from w p join w q using (a)`,
    `select z from (select distinct z, n from (${inner})) union all select s from u`,
  )
}

export function summaries(dice: Dice): string {
  const { sql, over } = sourceOf(dice)
  const items = dice.several(1, 3, at => {
    const value = over.value('small', 'decimal', 'text', 'date', 'flag')
    // The reference fails to average later dates.
    const early = `if(${value.sql} > date '2200-01-01', date '2200-01-01', ${value.sql})`
    return `${value.kind === 'date' ? early : value.sql} as c${at}`
  })
  // The last digits of a mean or a deviation depend on the order of rows, and the reference has nanoseconds in a mean of dates.
  const rough =
    'try_cast("avg" as double), case when "avg" like \'% %\' then left("avg", 23) end, std::double'
  return `select * exclude ("avg", std), ${rough} from (summarize select ${items.join(', ')} ${sql})`
}

/** Queries that call random functions, but have deterministic results. */
export function randomValues(dice: Dice): string {
  const { name, sql, over } = sourceOf(dice)
  const [key, value] = [over.column().sql, over.value().sql]
  const ids = `select uuid() as r, ${key} as a ${sql}`
  return dice.one(
    `select ${value}, random() between 0 and 1, uuid_extract_version(uuid()) ${sql}`,
    `select ${key}, count(distinct uuid()), floor(max(random())), ${over.aggregate().sql} ${sql} group by 1`,
    `select ${key}, count(*) + floor(random()) ${sql} group by all order by random()`,
    `select id + floor(random()) as b, count(*) ${sql} group by ${dice.one('b', '1', 'all')}`,
    `with w as (${ids}) select p.a, count(*) from w p join w q using (r) group by 1`,
    `select count(*), count(distinct r) from (${ids} union all ${ids})`,
    `select ${key}, row_number() over (partition by ${key} order by random()) ${sql}`,
    `select a.id, b.id, random() < 1 from ${name} a left join u b on a.k = b.k where a.id + random() >= a.id`,
    `select unnest([id, k]), length(uuid()::varchar) from ${name} where random() < 1`,
    `select count(*) from ${name} using sample ${dice.one('3 rows', '0 rows', '100% (bernoulli)', '0% (bernoulli)')}`,
    `select count(*), count(a.id) from ${name} a left join u b using (k) where a.id > -9 using sample 4 rows`,
    `select count(*) from ${name} a tablesample 2 rows, u tablesample 100% (bernoulli) where u.id > 3`,
    `select count(distinct r) from (select random() as r ${sql} order by r limit 4) p, u`,
  )
}
