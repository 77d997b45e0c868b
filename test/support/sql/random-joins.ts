import type { Dice } from './dice.ts'
import { emptied } from './nasty-tables.ts'

/** Random SELECTs that test join keys and the optimizer rules for joins. All tables have the columns `id` and `k`. */

type Generator = (dice: Dice) => string

const anyTable = (dice: Dice): string => dice.one('t', 't', 't', 'u', 'u', emptied('u'), 'v', 'v', 'e')
const joinKind = (dice: Dice): string =>
  dice.one('join', 'join', 'left join', 'left join', 'right join', 'full join')

/** A join key. Some keys are not NULL even in rows that an outer join has padded with NULLs. */
function smallKey(dice: Dice, alias: string): string {
  const name = `${alias}.${dice.one('id', 'k', 'k')}`
  return dice.one(
    name,
    name,
    name,
    `${name} + 1`,
    `coalesce(${name}, 0)`,
    `${name}::double`,
    `${name}::varchar`,
    `nullif(${name}, 1)`,
  )
}

function equality(dice: Dice, a: string, b: string): string {
  return `${smallKey(dice, a)} ${dice.one('=', '=', '=', 'is not distinct from')} ${smallKey(dice, b)}`
}

/** An equality between keys of various types, for `t` aliased as `a` and `u` as `b`. */
function typedEquality(dice: Dice): string {
  return dice.one(
    'a.x = b.n',
    'a.m = b.k',
    'a.m = b.x',
    'a.big = b.x',
    'a.x = b.x',
    'a.big::hugeint = b.n',
    'a.m::float = b.id',
    'lower(a.s) = trim(b.s)',
    'a.s.lower().trim() = b.s.left(1)',
    'a.s is not distinct from b.s',
    `(date '1970-01-01' + a.k)::timestamp = b.d`,
    '(a.k, a.s) = (b.k, b.s)',
    '[a.k] = [b.k]',
  )
}

/** A table, occasionally wrapped in a volatile filter that keeps all rows. */
function anyRows(dice: Dice): string {
  return dice.chance(0.06) ? `(from ${anyTable(dice)} where random() < 2)` : anyTable(dice)
}

function filter(dice: Dice, alias: string): string {
  return dice.one(`${alias}.id > 1`, `${alias}.k is null`, `${alias}.k <> 2`, `coalesce(${alias}.k, 0) < 3`)
}

function results(dice: Dice, from: string, a = 'a', b = 'b'): string {
  return dice.one(
    `select ${a}.id, ${a}.k, ${b}.id, ${b}.k ${from}`,
    `select * ${from}`,
    `select ${a}.k, count(*), sum(${b}.id) ${from} group by 1`,
    `select ${a}.k, ${a}.id, median(${b}.id) ${from} group by all`,
    `select ${b}.k as id, count(${a}.id) as ${a} ${from} group by ${b}.k having count(*) > 0 order by ${a}`,
    `select distinct ${a}.k as k, ${b}.* exclude (k) replace (${b}.id + 1 as id) ${from}`,
  )
}

export const randomKeys: Generator = dice => {
  const [a, b] = [anyRows(dice), anyTable(dice)]
  const from = dice.rule(
    () =>
      `${a} a ${joinKind(dice)} ${b} b on ${dice.several(1, 2, () => equality(dice, 'a', 'b')).join(' and ')}`,
    () => `t a ${joinKind(dice)} u b on ${dice.several(1, 2, () => typedEquality(dice)).join(' and ')}`,
    () => `${a} a ${joinKind(dice)} ${b} b using (${dice.one('k', 'k, id')})`,
    () => `${a} a natural ${joinKind(dice)} (select k, id from ${b}) b`,
    () =>
      `(select id, coalesce(k, 1) as k from ${a}) a ${joinKind(dice)} (select id, k + 1 as k from ${b}) b on ${equality(dice, 'a', 'b')}`,
    () =>
      `${a} a ${dice.one('join', 'left join')} lateral (from ${b} c where ${equality(dice, 'a', 'c')} ${dice.one('', 'order by id limit 1')}) b on true`,
    () =>
      `${a} a asof ${dice.one('join', 'left join')} (select distinct k, id from ${b}) b ${dice.one('using (k, id)', 'on a.k + 1 = b.k and a.id > b.id')}`,
    () =>
      `t a ${joinKind(dice)} u b on a.k = b.k and (case when a.s = '1' then a.s::int else a.id end) = b.id`,
    () => `(from t where s is null) a ${joinKind(dice)} u b on a.s = b.k`,
  )
  return results(dice, `from ${from}${dice.maybe(0.3, () => ` where ${filter(dice, dice.one('a', 'b'))}`)}`)
}

export const randomChain: Generator = dice => {
  const aliases = ['a', 'b', 'c', 'd'].slice(0, dice.one(3, 3, 4))
  const isCommas = dice.chance(0.25)
  const tests = dice.several(0, 2, () => filter(dice, dice.one(...aliases)))
  const from = aliases.map((alias, at) => {
    const table = `${dice.chance(0.15) ? `(select id, unnest([k, id]) as k from ${anyTable(dice)})` : anyTable(dice)} ${alias}`
    if (at === 0) return table
    const condition = equality(dice, dice.one(...aliases.slice(0, at)), alias)
    if (!isCommas) return ` ${joinKind(dice)} ${table} on ${condition}`
    tests.push(condition)
    return `, ${table}`
  })
  if (dice.chance(0.2))
    tests.push(dice.one('a.id + c.id > 2', 'random() < 2', `a.k in (select k from ${anyTable(dice)})`))
  return results(
    dice,
    `from ${from.join('')}${tests.length === 0 ? '' : ` where ${tests.join(' and ')}`}`,
    'a',
    'c',
  )
}

export const randomUsingChain: Generator = dice => {
  const from =
    `from t ${joinKind(dice)} (select k, n, d from u) b using (k) ${joinKind(dice)} ` +
    dice.one(
      '(select d, big as w from v) c using (d)',
      '(select k, big as w from v) c using (k)',
      '(select id, m as w from v) c using (id)',
    ) +
    dice.maybe(
      0.6,
      () => ` where ${dice.one('k > 0', 'k is null', 'id > 2', 'd is not null', 't.k < 3', 'b.k is null')}`,
    )
  return dice.one(
    `select * ${from}`,
    `select k, t.k, b.k, id, d, w, s.upper() ${from}`,
    `select k, count(w), max(n) as id ${from} group by k`,
    `select t.k, sum(n) ${from} group by t.k`,
    `select n + 1 as s, s, b ${from}`,
    `select id, (select count(*) from e b where b.k = t.k), list_transform([1], n -> n + b.k) ${from}`,
  )
}

export const randomIn: Generator = dice => {
  const source = `from ${anyTable(dice)}${dice.one('', '', ' where k is not null', ' where id > 3')}`
  const test = (): string =>
    dice.one(
      `${smallKey(dice, 'a')} ${dice.one('in', 'not in')} (select ${dice.one('k', 'id', 'k::double')} ${source})`,
      `(k, id) ${dice.one('in', 'not in')} (select k, id ${source})`,
      `k <> all (select k ${source})`,
    )
  const from = `from ${anyRows(dice)} a`
  return dice.one(
    `select id, k ${from} where ${test()}`,
    `select id, k ${from} where id = 1 or ${test()}`,
    `select id, k, ${test()} as p ${from}`,
    `select id, k, ${test()} as p, ${test()} as q ${from}`,
    `select ${test()} as found, count(*) ${from} group by 1`,
    `select k, ${test()} as p, count(*) ${from} group by k, id`,
    `select count(*) filter (${test()}) as p, sum((${test()})::int) as q ${from}`,
    `select count(*) from (select * ${from} where (${test()}) is null)`,
  )
}

export const randomCorrelated: Generator = dice => {
  const value = dice.one(
    'count(*)',
    'count(distinct b.k)',
    'sum(id) + 1',
    'coalesce(max(id), a.id)',
    'avg(b.id * 2) filter (b.k > 0)',
    'count(*) - min(k)',
    'var_pop(id)',
    'max(length(id::varchar))',
    'quantile_disc(id, 0.3)',
  )
  const tests = dice.several(1, 2, () => dice.one('b.k = a.k', equality(dice, 'a', 'b')))
  if (dice.chance(0.4)) tests.push(dice.one(filter(dice, 'b'), filter(dice, 'b'), 'b.id < a.id'))
  const inner = `(select ${value} from ${anyTable(dice)} b where ${tests.join(' and ')})`
  const from = `from ${anyRows(dice)} a`
  return dice.one(
    `select id, k, ${inner} as p ${from}`,
    `select id, k ${from} where id > ${inner}`,
    `select * ${from}, lateral ${inner} c`,
    `select k, id, count(*), ${inner} as p ${from} group by k, id`,
    `select k, id, count(*), ${inner} as p ${from} group by rollup (k, id)`,
    `select a.id, ${inner} as p from u c left join t a on a.id = c.n`,
  )
}

export const randomSubqueries: Generator = dice => {
  const test = (key: string): string =>
    dice.one(
      `exists (from ${anyTable(dice)} b where b.${dice.one('k', 'id')} = a.${key})`,
      `not exists (from ${anyTable(dice)} b where b.k = a.${key} and b.id <> a.id)`,
      `${key} in (select k from ${anyTable(dice)})`,
      `exists (from t b join u c on b.id = c.n where b.k = a.${key})`,
    )
  const from = `from ${anyRows(dice)} a`
  return dice.one(
    `select * ${from} where ${test('k')} ${dice.one('and', 'or')} ${test('id')}`,
    `select id, ${test('k')}, ${test('id')} as k ${from}`,
    `select id, ${test('k')} ${from} where ${test('id')}`,
    `select k, sum((${test('k')})::int), sum((${test('id')})::int) ${from} group by k`,
  )
}
