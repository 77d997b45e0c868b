import type { Dice } from './dice.ts'

/**
 * Random SELECTs that test the optimizer rules for windows, sorts and quantiles. Results are deterministic, because
 * every function that depends on row position gets a total order.
 */

/** Sort keys for a total order: rows that tie on these are equal in every column that the queries output. */
const ALL = 'id, k, big, m, s, ok'

const tableOf = (dice: Dice): string =>
  dice.one('t', 't', 't', 't', 't', 'e', `(from t where id <> 3)`, `(from t union all from t)`)
const whereOf = (dice: Dice): string =>
  dice.maybe(
    0.3,
    () => ` where ${dice.one('k <> 1', `s <> 'a'`, 'id > 4 or ok', 'id < -9', 'x > 0', 'random() < 2')}`,
  )
const keyOf = (dice: Dice): string => dice.one('k', 's', 'ok', 'x', 'id % 2', 'm > 0', 'big')
const valueOf = (dice: Dice): string => dice.one('k', 'm', 'id', 'big', 'id * 0.5::double')
const termOf = (dice: Dice, key = keyOf(dice)): string =>
  key + dice.one('', '', ' desc') + dice.one('', '', ' nulls first')
const partitionOf = (dice: Dice): string =>
  dice.maybe(0.6, () => `partition by ${dice.one('ok', 'id > 2', keyOf(dice))}`)

function aggregateOf(dice: Dice): string {
  const call = dice.rule(
    () => `${dice.one('sum', 'avg', 'min', 'max', 'count')}(${dice.one('k', 'm', 'id')})`,
    () => dice.one('count(*)', 'sum(big)', 'max(s)', 'min(x)', 'bool_or(ok)', 'bool_and(ok)', 'count_if(ok)'),
  )
  return call + dice.maybe(0.15, () => ' filter (id % 3 > 0)')
}

/** A window function that gives tied rows the same value. */
function peerWindow(dice: Dice, over: string): string {
  return dice.rule(
    () => `${dice.one('rank', 'dense_rank', 'percent_rank', 'cume_dist')}() over (${over})`,
    () => `${aggregateOf(dice)} over (${over})`,
    () =>
      `${aggregateOf(dice)} over (${over} range between ${dice.one('current row', 'unbounded preceding')} and unbounded following)`,
  )
}

function runningWindow(dice: Dice, over: string): string {
  const before = `rows between unbounded preceding and ${dice.one('current row', '1 preceding')}`
  const behind = `rows between ${dice.one('current row', '1 following')} and unbounded following`
  return dice.rule(
    () => `${dice.one('row_number()', `ntile(${dice.one(1, 2, 3, 7, 99)})`)} over (${over})`,
    () => `${aggregateOf(dice)} over (${over} ${dice.one(before, behind)})`,
    () => `last_value(${valueOf(dice)} ignore nulls) over (${over} ${before})`,
    () => `${dice.one('lag', 'lead')}(m ignore nulls) over (${over})`,
    () => `first_value(s ignore nulls) over (${over} ${behind})`,
    () => `first_value(${valueOf(dice)}) over (${over})`,
    () => `last_value(s) over (${over} rows between unbounded preceding and unbounded following)`,
  )
}

function movingWindow(dice: Dice, over: string): string {
  const frame = dice.one(
    '2 preceding and current row',
    '1 preceding and 9 following',
    '3 preceding and 2 preceding',
    '1 following and 2 following',
    '1 preceding and 1 following exclude current row',
  )
  return dice.rule(
    () =>
      `${dice.one('lag', 'lead')}(${valueOf(dice)}${dice.one('', '', ', 0', ', 3', ', -2', ', 12, 5')}) over (${over})`,
    () =>
      `${dice.one(aggregateOf(dice), 'list(s)', 'nth_value(k, 2)', 'last_value(m ignore nulls)')} over (${over} rows between ${frame})`,
  )
}

function anyWindow(dice: Dice, partition = partitionOf(dice)): string {
  const fully = `${partition} order by ${termOf(dice)}, ${ALL}`
  return dice.rule(
    () => peerWindow(dice, `${partition} order by ${termOf(dice)}`),
    () => runningWindow(dice, fully),
    () => movingWindow(dice, fully),
    () => `${aggregateOf(dice)} over (${partition})`,
  )
}

/** A SELECT of the window expressions, sometimes with a QUALIFY clause. */
function selectOf(dice: Dice, windows: readonly string[], from = tableOf(dice) + whereOf(dice)): string {
  const items = windows.map((each, at) => `${each} as w${at}`)
  const qualify = dice.maybe(
    0.3,
    () => ` qualify ${dice.one('w0 is not null', `w0::varchar < '2' or id > 5`)}`,
  )
  return `select ${dice.one('id, s', '* exclude (x)', 'k + 1 as k')}, ${items.join(', ')} from ${from}${qualify}`
}

type Generator = (dice: Dice) => string | { sql: string; isOrdered: boolean }

/** Query generators, keyed by the text that appears in the plan when the rule under test has fired. */
export const RANDOM_WINDOWS: Record<string, Generator> = {
  'totals of': dice => {
    const isByPeers = dice.chance(0.5)
    const over = `${partitionOf(dice)} order by ${termOf(dice)}${isByPeers ? '' : `, ${ALL}`}`
    return selectOf(
      dice,
      dice.several(1, 3, () => (isByPeers ? peerWindow : runningWindow)(dice, over)),
    )
  },
  'the first and last rows of': dice => {
    const over = `${partitionOf(dice)} order by ${termOf(dice)}, ${ALL}`
    return selectOf(
      dice,
      dice.several(1, 2, () => movingWindow(dice, over)),
    )
  },
  'DISTINCT ON': dice => {
    const keys = dice.several(1, 2, () => dice.one('k', 's', 'ok', 'id % 3', 'n', '2'))
    const order = [...(dice.chance(0.5) ? keys : []), termOf(dice), ALL].join(', ')
    const limit = dice.maybe(0.3, () => ` limit ${dice.between(0, 4)} offset ${dice.between(0, 2)}`)
    const sql = `select distinct on (${keys.join(', ')}) id, m, big % 2 as n from ${tableOf(dice)}${whereOf(dice)} order by ${order}${limit}`
    return { sql, isOrdered: true }
  },
  'window-aliases': dice =>
    `select id, ${keyOf(dice)} is null as ${dice.one('a', 'a', 'ok')}, k + 1 as k, ` +
    `${peerWindow(dice, `partition by ${dice.one('a', 'a', 'k', 'ok')} order by ${termOf(dice)}`)} as w, (w is null)::integer + k as z ` +
    `from ${tableOf(dice)}${whereOf(dice)}`,
  'window-over-groups': dice => {
    const groups = dice.one(
      'k, s',
      '1, 2',
      'all',
      'rollup (k, s)',
      't.k, s, ok',
      'grouping sets ((k), (s), ())',
    )
    const over = `${dice.one('', 'partition by k', 'partition by t.s', 'partition by count(*)')} order by ${dice.one('sum(m)', 'n desc', 'max(id), k')}`
    const window = `${dice.one('rank()', 'sum(sum(id))', 'count(*)', 'max(min(big))')} over (${over})`
    const rest = dice.one(
      '',
      ' having n > 1',
      ' having m > 0',
      ' qualify w < 3',
      ' qualify rank() over (order by s) > 1',
    )
    const sql = `select k, s, count(*) as n, sum(m) as m, ${window} as w from ${tableOf(dice)} t${whereOf(dice)} group by ${groups}${rest}`
    return dice.chance(0.5) ? sql : { sql: `${sql} order by w desc, t.k, s, n, m`, isOrdered: true }
  },
  'window-over-join': dice => {
    const from = dice.one(
      't join u using (k)',
      't left join u on t.k = u.n',
      't full join u using (id)',
      'e right join u on e.s = u.s, (select 1 as big) t',
      `(select *, id // 2 as n from t) t, (select date '2020-01-01' as d) u`,
    )
    const over = `${dice.one('', 'partition by d', 'partition by n, ok', 'partition by coalesce(n, t.big)')} order by ${termOf(dice, dice.one('m', 'd', 'n'))}`
    const window = `${dice.one('rank()', 'sum(m)', 'count(d)', 'cume_dist()')} over (${over})`
    return `select ${dice.one('*', 'm, n', 't.big, u.*')}, ${window} as w from ${from}${dice.maybe(0.3, () => ' where n <> 1')}`
  },
  'window-keys': dice => {
    const key = dice.one(
      's.lower()',
      'list_transform([k], lambda e: e % 2)',
      '1',
      `'all', s.length()`,
      '(select max(n) from u where u.k = t.k)',
    )
    return selectOf(dice, [anyWindow(dice, `partition by ${key}`)], `${tableOf(dice)} t${whereOf(dice)}`)
  },
  'total-window': dice => {
    const call = dice.one(
      'stddev(id)',
      'count(distinct s)',
      'median(k)',
      'list(id order by id)',
      aggregateOf(dice),
    )
    const total = `${call} over (${dice.one('', '', 'partition by ok', 'partition by id > 2, x > 0')})`
    return selectOf(dice, [total, ...dice.several(0, 1, () => anyWindow(dice))])
  },
  'window-levels': dice =>
    selectOf(
      dice,
      dice.several(2, 3, () => anyWindow(dice)),
    ),
  'frequent-groups': dice => {
    const copies = `(select *, if(n % 4 = 0, n + id, ${dice.one('null', '0')}) as g from ${tableOf(dice)}, range(400) r(n) offset 0)`
    const rest = dice.one('', ' having q > 1', ' order by q desc, g limit 5')
    return `select g, median(${valueOf(dice)}) as q, ${aggregateOf(dice)} from ${copies}${whereOf(dice)} group by g${rest}`
  },
  'exact-quantiles': dice => {
    const quantile = (): string =>
      dice.rule(
        () => `median(${valueOf(dice)})`,
        () =>
          `quantile_${dice.one('cont', 'disc')}(${dice.one('x', valueOf(dice))}, ${dice.one('0', '1', '0.3', '[0.25, 0.9]')})`,
        () => `percentile_${dice.one('cont', 'disc')}(0.6) within group (order by ${valueOf(dice)})`,
      ) + dice.maybe(0.2, () => ' filter (k <> 1)')
    const key = dice.one('', '', 'ok, ', 'id > 2 as g, ', 'ok, k is null, ')
    const items = [`${quantile()} as q`, ...dice.several(0, 2, () => dice.one(quantile(), aggregateOf(dice)))]
    const from = dice.one(tableOf(dice), tableOf(dice), 't semi join u using (k)')
    return `select ${key}${items.join(', ')} from ${from}${whereOf(dice)} group by all${dice.maybe(0.2, () => ' having q is not null')}`
  },
}
