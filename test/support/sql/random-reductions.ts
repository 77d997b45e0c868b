import type { Dice } from './dice.ts'

/**
 * Random queries for the rules in optimizer/reduction, over the tables of nasty-tables.ts. `b` is t, whose rows the
 * tests repeat, and `a` is u or a table without rows.
 */

const other = (dice: Dice): string => dice.one('u', 'u', 'u', 'u', '(select id, k, k as n, s from e)')

const ownFilter = (dice: Dice): string => dice.one(`b.s <> 'a'`, 'b.m is not null', 'b.k > 0', 'b.id <> 3')

function aggregate(dice: Dice): string {
  const call = dice.one(
    'count(*)',
    'count(1)',
    'count(b.s)',
    'count(coalesce(b.m, 0))',
    'sum(2)',
    'sum(b.big)',
    'sum(b.m * 3)',
    'sum(b.x)',
    'sum(case when b.m is null then 1 else 0 end)',
    'avg(b.m)',
    'avg(coalesce(b.id, 5))',
    'min(b.s)',
    'max(b.big)',
    'bool_and(b.ok)',
    'bool_or(b.s is null)',
    'max(a.n)',
    'min(a.n + b.k)',
    'count(distinct a.s)',
    'count(distinct b.ok)',
  )
  return call + dice.maybe(0.2, () => ` filter (${dice.one('b.ok', 'b.s is null', 'b.m > 0')})`)
}

export function aggregateOverJoin(dice: Dice): string {
  const kind = dice.one('', 'left', 'left', 'right', 'full')
  const on = dice.one('on a.k = b.k', 'on a.n = b.k', 'on a.k = b.k + 1', 'on a.k is not distinct from b.k')
  const condition = dice.chance(0.2) ? 'using (k)' : on + dice.maybe(0.4, () => ` and ${ownFilter(dice)}`)
  const from = dice.one(
    `${other(dice)} a ${kind} join t b ${condition}`,
    `t b ${kind} join ${other(dice)} a ${condition}`,
    `u a ${kind} join t b ${condition} ${dice.one('left', 'right', 'semi', 'anti')} join v on v.id = a.id`,
  )
  const where = dice.maybe(0.25, () => ` where ${dice.one(ownFilter(dice), 'b.k is null', 'a.id > b.k')}`)
  // An aggregate that counts the rows of the other table must stop the rule.
  const calls = [...dice.several(1, 4, () => aggregate(dice)), ...(dice.chance(0.1) ? ['sum(a.n)'] : [])]
  const keys = dice.one('', 'a.id', 'a.s, b.ok', 'b.k')
  if (keys === '') return `select ${calls.join(', ')} from ${from}${where}`
  const groups = dice.one(keys, keys, 'all', `rollup (${keys})`)
  const having = dice.maybe(0.2, () => ` having ${dice.one('count(*) > 1', 'sum(b.id) is not null')}`)
  return `select ${keys}, ${calls.join(', ')} from ${from}${where} group by ${groups}${having}`
}

export function existenceTest(dice: Dice): string {
  const match = dice.one('b.k = a.k', 'b.k = a.n and b.ok', 'b.k is not distinct from a.k', 'b.k + 1 = a.k')
  const condition = match + dice.maybe(0.3, () => ` and ${dice.one('b.k <> a.id', 'b.k > 0')}`)
  const not = dice.one('', 'not ')
  // The last two depend on the number of rows, and must stop the rule.
  const test = dice.one(
    `${not}exists (from t b where ${condition})`,
    `${not}exists (select 1 from t b where ${condition})`,
    `a.n ${not}in (select b.k from t b where ${condition})`,
    `${not}exists (select 1 from t b where ${condition} having count(*) > 70)`,
    `${not}exists (select 1 from t b where ${condition} offset 70)`,
  )
  return dice.one(
    `select a.id, a.s from ${other(dice)} a where ${test}`,
    `select a.id, ${test} as found from ${other(dice)} a`,
    `select a.k, count(*) from ${other(dice)} a ${dice.one('semi', 'anti')} join t b on ${condition} group by 1`,
  )
}

export function uncorrelatedIn(dice: Dice): string {
  const where = dice.maybe(0.5, () => ` where ${dice.one(ownFilter(dice), 'b.k is not null', 'b.big = 5')}`)
  const test = dice.one(
    `a.k ${dice.one('in', 'not in', '<> any', '= all')} (select b.k from t b${where})`,
    `(a.k, a.n > 0) ${dice.one('in', 'not in')} (select k, ok from t b${where})`,
  )
  return dice.one(`select a.id from ${other(dice)} a where ${test}`, `select a.id, ${test} from u a`)
}

export function joinWithWideTable(dice: Dice): string {
  const kind = dice.one('', '', 'left')
  const few = dice.one('b.id = 3', 'b.id between 2 and 3', 'b.k = 1', 'b.id = 4 and b.ok', 'b.id < -5')
  const from = dice.one(
    `t b ${kind} join u a on a.k = b.k`,
    `t b ${kind} join u a using (k)`,
    `t b join u a on a.k = b.k join v on v.id = b.id`,
    `t b left join v on v.id = b.id ${kind} join u a on a.n = b.k`,
    `u a join t b on a.k = b.k join e on e.id = b.id`,
  )
  const where = few + dice.maybe(0.3, () => ' and (a.id < b.id or a.s is null)')
  return dice.one(
    `select a.s, a.d, b.id, b.big, b.x, b.m from ${from} where ${where}`,
    `select a.s, count(*), sum(b.big), sum(b.x), avg(b.m), sum(a.n) from ${from} where ${where} group by 1`,
  )
}

/** `c` reads all its columns and `a` only two, because a reducer must be much smaller than the table that it filters. */
export function filteredReducer(dice: Dice): string {
  const filter = dice.one('a.n > 0', 'a.n <> 1', 'a.n is null', 'a.n < -5')
  const rows = 't c where c.k = a.k and (c.ok or c.x > c.id or c.big > 0 or c.s = b.s)'
  const test = dice.one(
    `b.m <= (select avg(c.m) from ${rows})`,
    `${dice.one('', 'not ')}exists (from ${rows} and c.m > b.m)`,
  )
  const sums = 'count(*), sum(b.big), sum(b.x), max(b.id), bool_or(b.ok)'
  return `select a.k, ${sums} from t b join u a on a.k = b.k where ${filter} and ${test} group by 1`
}
