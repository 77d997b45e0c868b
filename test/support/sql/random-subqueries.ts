import type { Dice } from './dice.ts'

/**
 * Random queries for the rules in optimizer/subqueries, over the tables of nasty-tables.ts. `a` is t or e, and `b` is
 * u.
 */

const outer = (dice: Dice): string => dice.one('t', 't', 't', 't', 't', 'e')

const KEYS = ['a.k = b.k', 'b.id = a.id', 'a.s = b.s', 'a.x = b.x', 'a.k + 1 = b.n', 'lower(a.s) = b.s']

/** A filter that is occasionally volatile, in which case the optimizer must not rewrite the query. */
const filter = (dice: Dice): string =>
  dice.chance(0.04)
    ? 'random() < 2'
    : dice.one('a.ok', 'b.n > 0', 'a.m is null', 'a.id < b.id', `b.s <> 'a'`, 'null')

function branches(dice: Dice): string {
  const keys = dice.shuffled(KEYS).slice(0, dice.between(2, 3))
  return `(${keys.map(key => key + dice.maybe(0.3, () => ` and ${filter(dice)}`)).join(' or ')})`
}

function overJoin(dice: Dice, condition: string, kinds: readonly string[]): string {
  const from = dice.rule(
    () => `${outer(dice)} a, u b where ${condition}`,
    () => `${outer(dice)} a ${dice.one(...kinds)} join u b on ${condition}`,
    () =>
      `${outer(dice)} a join u b on ${condition} ${dice.one('', 'left', 'right', 'full')} join v on v.id = b.id`,
  )
  return dice.one(
    `select * from ${from}`,
    `select a.id, b.id, ok, n from ${from}`,
    `select a.s, count(*), sum(n) from ${from} group by 1`,
    `select distinct b.s from ${from}`,
  )
}

export function sharedKeyUnderOr(dice: Dice): string {
  const key = dice.one(...KEYS)
  const spelled = (): string => (dice.chance(0.3) ? key.split(' = ').toReversed().join(' = ') : key)
  const all = dice.several(2, 3, () => spelled() + dice.maybe(0.85, () => ` and ${filter(dice)}`))
  const condition = `(${all.join(' or ')})`
  return dice.chance(0.3)
    ? `select id, exists (from u b where ${condition}) from ${outer(dice)} a`
    : overJoin(dice, condition, ['', 'left', 'full'])
}

export function joinUnderOr(dice: Dice): string {
  return overJoin(dice, branches(dice) + dice.maybe(0.3, () => ` and ${filter(dice)}`), ['', '', 'left'])
}

export function existsUnderOr(dice: Dice): string {
  const items = dice.one('1', '*', 'null', 'b.k', 'count(*)')
  const test = `${dice.one('', 'not ')}exists (select ${items} from u b where ${branches(dice)}${dice.maybe(0.3, () => ` and ${filter(dice)}`)})`
  return dice.one(
    `select * from ${outer(dice)} a where ${test}`,
    `select id, ${test} as found from ${outer(dice)} a`,
    `select k, count(*) from ${outer(dice)} a where ok or ${test} group by k`,
  )
}

export function quantifiedComparison(dice: Dice): string {
  const [value, item, table] = dice.one(
    ['k', 'n', 'u'],
    ['x', 'x', 'u'],
    ['s', 's', 'u'],
    ['m', 'm', 'v'],
    ['x', 'big', 'v'],
    ['id', 'id', 'u'],
    [`date '1970-01-01' + k`, 'd::timestamp', 'u'],
    ['k', 'k', 'e'],
  )
  const where = dice.one('', '', ` where ${item} is not null`, ' where id > 3')
  const test = `${value} ${dice.one('<', '<=', '>', '>=', '<>', '=')} ${dice.one('any', 'all')} (select ${item} from ${table}${where})`
  return dice.one(
    `select id, ${test} as met from t`,
    `select id, ${test} as met from t`,
    `select count(*) from ${outer(dice)} where ${test}`,
  )
}

export function subqueryBesideAggregates(dice: Dice): string {
  const from = dice.one(
    `${outer(dice)} a`,
    `${outer(dice)} a`,
    't a left join v using (k)',
    't a full join v using (k)',
  )
  const key = dice.one('k', 'a.k')
  const around = dice.one(key, key, 'a.k')
  const test = (): string =>
    dice.one(
      `${key} ${dice.one('', 'not ')}in (select n from u)`,
      `count(*) in (select b.k from u b where ${filter(dice).replaceAll(/a\.\w+/g, 'b.n')})`,
      `${dice.one('', 'not ')}exists (from u b where b.n = ${around})`,
      `exists (select 1 from (select n from u) b where b.n = ${around})`,
      `sum(a.id) > (select ${dice.one('max(b.n)', 'count(*)')} from u b where b.k = ${around})`,
      `total > (select min(b.id) from u b where b.k = ${around} and b.s = a.s)`,
    )
  const items = [
    key,
    `sum(a.id) as total`,
    dice.one('a.s', 'min(a.x) as k', 'count(a.m) as n'),
    `${test()} as met`,
  ]
  const keys = dice.one(`${key}, a.s`, `${key}, a.s`, `rollup (${key}, a.s)`, `1, a.s, a.id % 2`)
  const having = dice.maybe(
    0.7,
    () => ` having ${test()}${dice.one('', ' and count(*) > 0', ' or count(*) > 1')}`,
  )
  return `select ${dice.one('', '', 'distinct ')}${items.join(', ')} from ${from} group by ${keys}${having}`
}
