import { runInNewContext } from 'node:vm'
import { describe, expect, test, vi } from 'vitest'
import { inspector } from '../../../../src/closure/index.ts'
import { evaluate } from '../../../../src/sql/frame/columns/callback.ts'
import * as f from '../../../../src/sql/frame/columns/functions.ts'
import { createLocal, Expr, udf, type Columns, type UntypedRow } from '../../../../src/sql/index.ts'
import { large, largeOrFlagged } from './guard-rules.ts'

type Any = Columns<UntypedRow>
type Callback = (e: Any) => Any

function warningsOf(callback: Callback): string[] {
  const warnings: string[] = []
  evaluate('where', callback, text => warnings.push(text))
  return warnings
}

const { greatest, lit, sql, when }: Any = f
const isLarge: Any = udf('BOOLEAN', (n: number) => n > 5)
const boolean = sql('BOOLEAN')
const names = ['a', 'b']
const options: Any = { isOn: true, isOff: false, extra: lit(true), rule: large, limits: { a: 1, b: 0 } }
const wanted = names.length > 0

const both = (a: Any, b: Any) => a && b
const either = (a: Any, b: Any) => a || b
const outside: Callback = column => column.lt(0) || column.gt(9)
const above = (least: number) => (e: Any) => e.a.gt(least)
const orZero: Callback = column => column ?? 0
const orFalse: Callback = column => column ?? false
const zeroForNull: Callback = column => (column === null ? 0 : column)
const weighted = (column: Any, weight?: Any) => column.mul(weight ?? 1)
const tested = (column: Any, weight?: Any) => column.mul(weight instanceof Expr ? weight : 1)
const label: Callback = column => (column ? 'yes' : 'no')
const isBuy: Callback = column => column === 'buy'
const maybe: Callback = e => (wanted ? e.a.gt(1) : undefined)
const narrowed = (base: Any, extra?: Any) => (extra ? base.and(extra) : base)
const withDefault = (e: Any, extra?: Any) => e.flag.and(extra ?? lit(true))
const extended = (a: Any, extra: Any) => (extra && a.and(extra)) || a
const scaled = (column: Any, factor: Any) => (factor === 1 ? column : column.mul(factor))
const signed = (column?: Any, negates?: Any) => (negates ? column.neg() : column)
const merged = (a: Any, b: Any) => (a && b ? a.and(b) : a || b)
const allOf = (...all: Any[]): Any => (all.length === 1 ? all[0] : all[0].and(allOf(...all.slice(1))))
const pick = (from: Any, keys: string[]) => keys.filter(key => from[key] !== undefined).map(key => from[key])
const isText = (value: unknown) => typeof value === 'string'
const keyOf = (e: Any, key: Any) => (isText(key) && key.startsWith('-') ? e[key.slice(1)] : key)
const rules: Any = {
  large,
  filter(e: Any) {
    return this.large(e) || e.flag
  },
}
const boundRule = rules.filter.bind(rules)
const rulesByName = new Map([['wrong', largeOrFlagged]])
const optionalRules = [large, maybe, () => undefined]

class Rules {
  #both = both
  wrong(e: Any) {
    return e.flag || e.a.gt(1)
  }
  hidden(a: Any, b: Any) {
    return this.#both(a, b)
  }
}
const instance = new Rules()

describe('a certain mistake is refused', () => {
  test.each<[Callback, string]>([
    [e => isLarge(e.a) && e.flag, 'a.and(b)'],
    [e => udf('BOOLEAN', (n: number) => n > 5)(e.a) || e.flag, 'a.or(b)'],
    [e => greatest(e.a, e.b).gt(5) || e.flag, 'a.or(b)'],
    [e => f.greatest(e.a, e.b) ?? 0, 'a.coalesce(b)'],
    [e => sql('BOOLEAN')`${e.a} > 1` || e.flag, 'a.or(b)'],
    [e => boolean`${e.a} > 1` || e.flag, 'a.or(b)'],
    [e => when(e.flag, 1) ?? 0, 'a.coalesce(b)'],
    [e => lit(false) || e.flag, 'a.or(b)'],
    [e => wanted && e.flag && e.a.gt(1), 'a.and(b)'],
    [e => (e.a == null ? e.b : e.a), 'a.isNull()'],
    [
      e => {
        const least = 0
        return large(e) && e.b.gt(least)
      },
      'a.and(b)',
    ],
    [e => e.flag.and(!large(e)), 'a.not()'],
    [e => (large(e) ? e.a : e.b), 'when(a, x)'],
    [e => largeOrFlagged(e).not(), '`large(e) || e.flag`'],
    [e => rules.filter(e), '`this.large(e) || e.flag`'],
    [e => rules.filter.apply(rules, [e]), 'a.or(b)'],
    [e => e.flag.and(names.includes(e.kind)), 'a.isIn(list)'],
    [boundRule, 'a.or(b)'],
    [e => instance.wrong(e), '`e.flag || e.a.gt(1)`'],
    [e => rulesByName.get('wrong')?.(e), 'a.or(b)'],
    [e => outside(e.a), '`column.lt(0) || column.gt(9)`'],
    [e => above(1)(e) || e.flag, 'a.or(b)'],
    [e => both(e.flag, e.a.gt(1)), '`a && b`'],
    [e => lit(label(e.flag)), 'when(a, x)'],
    [e => e.flag.and(isBuy(e.kind)), 'a.eq(b)'],
    [e => names.map(name => e[name].gt(1)).reduce((a, b) => a && b), 'a.and(b)'],
    [e => [e.flag, e.a.gt(1)].reduce(either), 'a.or(b)'],
    [e => lit(names.some(name => e[name].gt(1))), 'reduce('],
    [e => lit([e.flag, e.a.gt(1)].every(each => each)), 'reduce('],
    [e => Object.fromEntries(Object.keys(options.limits).map(name => [name, e[name] ?? 0])), 'a.coalesce(b)'],
    [
      e => {
        let all = e.flag
        all &&= e.a.gt(1)
        return all
      },
      'a.and(b)',
    ],
    [
      e => {
        let any = e.flag
        for (const name of names) any ||= e[name].gt(1)
        return any
      },
      'a.or(b)',
    ],
    [
      e => {
        const all = e.flag
        if (wanted) all.and(e.a.gt(1))
        return all
      },
      'nothing reads this expression',
    ],
    [e => e.tags.filter((t: Any) => t.ne('') && t.ne('x')), 'a.and(b)'],
    [e => e.tags.map((t: Any) => t ?? 'x'), 'a.coalesce(b)'],
    [e => e.tags.map(orZero), 'a.coalesce(b)'],
    [e => orZero(e.a), '`column ?? 0`: write a.coalesce(b)'],
    [e => [orZero(e.a), orZero(e.b)], 'a instanceof Expr'],
    [e => orFalse(e.flag), 'a.coalesce(b)'],
    [e => zeroForNull(e.a), 'a.isNull()'],
    [e => either(e.flag, e.other), '`a || b`'],
    [({ flag }) => [flag, lit(label(flag))], 'when(a, x)'],
  ])('%s', (callback, message) => {
    expect(() => warningsOf(callback)).toThrow(message)
  })

  test('in a callback for each column', () => {
    expect(() =>
      evaluate(
        'step',
        (e: Any) => orZero(e.a),
        () => {},
        orZero,
      ),
    ).toThrow('`column ?? 0`')
  })

  test('when the same source calls another helper', () => {
    const calling = (rule: Callback) => (e: Any) => rule(e)
    expect(warningsOf(calling(large))).toEqual([])
    expect(() => warningsOf(calling(largeOrFlagged))).toThrow('a.or(b)')
  })
})

describe('a possible mistake gets a warning', () => {
  test.each<[Callback, string]>([
    [e => orZero(e.a.abs()), '`column ?? 0`: write a.coalesce(b)'],
    [e => [orZero(e.a), orZero(e.b.abs())], '`column ?? 0`'],
    [e => large(e) ?? false, 'a.coalesce(b)'],
    [e => either(e.a.gt(1), e.flag), '`a || b`'],
    [e => maybe(e) || e.flag, 'a.or(b)'],
    [e => maybe(e) && e.flag, 'a.and(b)'],
    [e => options.extra && e.flag, 'a instanceof Expr'],
    [e => names.reduce<Any>((any, name) => any || e[name].gt(1), false), 'a.or(b)'],
    [e => names.reduce<Any>((all, name) => all && e[name].gt(1), true), 'a.and(b)'],
    [e => instance.hidden(e.a.gt(1), e.flag), 'builds the expression gt(a, 1) but does not use it'],
    [e => instance.hidden(e.flag, e.a.gt(1)), 'builds the expression flag but'],
    [
      e => {
        const big = large(e)
        return { big, both: big && e.flag }
      },
      '`big && e.flag`',
    ],
  ])('%s', (callback, message) => {
    expect(warningsOf(callback)).toEqual([expect.stringContaining(message)])
  })

  test('once for each site', () => {
    const onWarning = vi.fn()
    const frame = createLocal({ onWarning }).sql<UntypedRow>('SELECT 1 AS a').toDF()
    for (const name of names) frame.select(e => ({ [name]: orZero(e.a.abs()) }))
    frame.select(e => ({ a: orZero(e.a.abs()) }))
    const warning = [expect.stringMatching(/^select\(\) at guard.test.ts:\d+ may drop/)]
    expect(onWarning.mock.calls).toEqual([warning, warning])
  })
})

test.each<Callback>([
  e => extended(e.flag, e.a.gt(1)),
  ({ a, flag: _unused }) => scaled(a, a).gt(0),
  ({ a, flag: _unused }) => {
    const args = [a]
    return signed(...args).gt(0)
  },
  e => {
    const chosen: Any = { extra: e.a.gt(1) }
    if (wanted) delete chosen.extra
    return chosen.extra ? e.flag.not() : e.flag
  },
])('an unusual but correct callback is not refused: %s', callback => {
  expect(() => warningsOf(callback)).not.toThrow()
})

describe('a correct callback gets no warning', () => {
  test.each<Callback>([
    e => wanted && e.a.gt(1),
    e => (wanted && e.a.gt(1)) || lit(true),
    e => e.flag.and(options.extra ?? lit(true)),
    e => (options.extra instanceof Expr ? e.flag : e.a.gt(1)),
    e => options.rule(e) ?? lit(true),
    e => options.rule?.(e) || lit(true),
    e => maybe(e) ?? e.flag,
    e => narrowed(e.flag, e.a.gt(1)),
    e => withDefault(e, e.other),
    e => [weighted(e.a, e.b), weighted(e.b)],
    e => tested(e.a, e.b),
    e => merged(e.flag, e.a.gt(1)),
    e => allOf(e.flag, large(e), isLarge(e.b)),
    e => pick(e, names),
    e => e.tags.filter((t: Any) => (wanted ? t.ne('').and(t.ne('x')) : t.isNotNull())),
    e => keyOf(e, e.a),
    e => e.a?.gt(options.least ?? 0),
    e => names.reduce<Any>((all, name) => (all ? all.and(e[name].gt(1)) : e[name].gt(1)), undefined),
    e =>
      optionalRules
        .map(rule => rule(e))
        .filter(each => each !== undefined)
        .reduce((a, b) => a.or(b)),
    e => [wanted && e.flag, large(e)].filter(Boolean).reduce((a, b) => a.and(b)),
    e => [maybe(e), large(e)].filter(each => !!each).reduce(narrowed),
    e => e.kind.isIn(names.filter(t => t !== '' && t !== 'x').map(t => t ?? 'x')),
    e => Object.entries({ a: e.a, b: e.b }).map(([name, column]) => (name === 'a' ? column.abs() : column)),
    e => ({ big: large(e), flagged: e.flag })[wanted ? 'big' : 'flagged'],
    e => when(e.flag, 1).when(large(e), 2).otherwise(e.a.sum().over()),
    e => {
      const [big, small] = [e.a.gt(1), e.a.lt(1)]
      return narrowed(options.isOff ? big : small, maybe(e))
    },
    e => {
      const extra = options.rule(e)
      if (!extra) return e.flag
      return e.flag.and(extra)
    },
    e => {
      const column = e[names[0]!]
      if (!column) throw new Error('no column')
      return column
    },
    e => {
      const all = []
      for (const [name, limit] of Object.entries(options.limits)) if (limit) all.push(e[name].gt(limit))
      return all.length ? allOf(...all) : lit(true)
    },
  ])('%s', callback => {
    expect(warningsOf(callback)).toEqual([])
  })
})

test('reads CommonJS for old targets, and helpers that are global as in the REPL', () => {
  const shoal = Object.defineProperties({}, { __esModule: { value: true }, lit: { get: () => lit } })
  const check = (source: string) => () => warningsOf(runInNewContext(source, { shoal_1: shoal }))
  expect(check('e => (0, shoal_1.lit)(1).gt(e.a) || e.flag')).toThrow('a.or(b)')
  expect(check('big = e => e.a.gt(1); e => big(e) || e.flag')).toThrow('a.or(b)')
  expect(check('e => { var _a; return (_a = e.a) !== null && _a !== void 0 ? _a : 0 }')).toThrow('coalesce')
  const chain = 'e => { var _a; return (_a = e.a) === null || _a === void 0 ? void 0 : _a.gt(1) }'
  expect(check(chain)()).toEqual([])
})

test('a loop of steps without helpers asks the inspector once', () => {
  using environment = vi.spyOn(inspector(), 'environment')
  for (const [index, name] of ['a', 'b', 'c'].entries())
    warningsOf(e => ({ [name]: wanted ? greatest(e[name], Math.abs(index)) : f.lit(index) }))
  expect(environment).toHaveBeenCalledTimes(1)
})

test('the remedies keep every condition', async () => {
  const onWarning = vi.fn()
  const frame = createLocal({ onWarning })
    .sql<UntypedRow>('SELECT 1 AS a, true AS flag, NULL::INT AS b')
    .toDF()
  const remedies = frame.select(e => ({
    both: isLarge(e.a).and(e.flag),
    either: [large(e), e.flag].reduce((a, b) => a.or(b)),
    chosen: when(large(e), 'large').otherwise('small'),
    filled: e.b.coalesce(0),
  }))
  expect(await remedies.collect()).toEqual([{ both: false, either: true, chosen: 'small', filled: 0 }])
  expect(onWarning).not.toHaveBeenCalled()
})
