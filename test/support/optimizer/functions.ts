import type { Draft } from './draft.ts'
import { array, comparator, condition, like, number, simple, value } from './expressions.ts'
import { alias, effect } from './hazards.ts'
import { Scope } from './scope.ts'
import {
  ANY,
  isSameShape,
  list,
  literal,
  member,
  nullable,
  NUMBER,
  record,
  type Shape,
  type Term,
} from './shapes.ts'

/** The grammar of statements and functions. */

/** Statements, and the variables that they declare. */
type Statement = readonly [text: string, ...declared: Term[]]

function declaration(scope: Scope): Statement {
  const { text, shape } = value(scope.deeper)
  const pattern = scope.pattern(shape, 0.5)
  return [`const ${pattern.text} = ${text};`, ...pattern.variables]
}

/** A variable whose value depends on the control flow. */
function assignments(scope: Scope): Statement {
  const { draft, deeper } = scope
  const { text: first, shape } = scope.row() !== undefined && draft.chance(0.4) ? scope.row()! : value(deeper)
  const [name, other] = [draft.name('local'), draft.name('other')]
  const next = (): string => like(deeper, shape)
  const test = (): string => condition(deeper)
  const blank = (): string => like(scope.outside.deeper.deeper, shape)
  const text = draft.choose(
    [4, () => `let ${name} = ${first}; if (${test()}) ${name} = ${next()};`],
    [2, () => `let ${name}; if (${test()}) { ${name} = ${first} } else { ${name} = ${next()} }`],
    [
      2,
      () =>
        `let ${name} = ${blank()}; switch (${simple(deeper).text}) { case 'a': case 0: ${name} = ${next()}; ` +
        `case null: break; default: ${name} = ${first} }`,
    ],
    [
      2,
      () =>
        `let ${name} = ${blank()}; try { ${name} = ${first}; if (${test()}) throw new Error('skip'); ` +
        `${name} = ${next()} } catch {}`,
    ],
    // The value arrives only in the second iteration.
    [
      2,
      () =>
        `let ${name} = ${blank()}, ${other} = ${name}; ` +
        `for (let i = 0; i < 2; i++) { ${name} = ${other}; ${other} = ${first} }`,
    ],
    [1, () => `let ${name} = null; ${name} ${draft.pick(['??=', '||='])} ${first};`],
    [
      scope.odd,
      () => `let ${name} = ${blank()}, ${other} = ${first}; [${name}, ${other}] = [${other}, ${name}];`,
    ],
    [scope.odd, () => `let ${name} = ${blank()}; ({ held: ${name} } = { held: ${first} });`],
    [scope.odd, () => `let ${name} = ${blank()}; const ${other} = () => { ${name} = ${first} }; ${other}();`],
    [scope.odd, () => `let ${name} = ${blank()}; [0].forEach(() => { ${name} = ${first} });`],
    [scope.odd, () => `{ var ${name} = ${first} }`],
    [scope.odd, () => `const ${name} = ${first}; { const ${name} = 0 }`],
    [scope.odd, () => `const ${name} = ${other}(); function ${other}() { return ${first} }`],
    [scope.odd, () => `let ${name}; for (${name} of [${first}]);`],
    [scope.odd, () => `let ${name} = ${first}; found: { if (${test()}) break found; ${name} = ${next()} }`],
  )
  return [text, { text: name, shape }]
}

function loop(scope: Scope): Statement {
  const { draft, deeper } = scope
  const { text: items, shape } = array(deeper)
  const item = scope.pattern(shape.item)
  const inner = (draft.chance(0.6) ? deeper.outside : deeper).with(...item.variables)
  const [name, all] = [draft.name('result'), draft.name('items')]
  const each = (body: string): string =>
    draft.pick([
      `for (const ${item.text} of ${items}) { ${body} }`,
      `for (const [, ${item.text}] of ${items}.entries()) { ${body} }`,
      `${items}.forEach((${item.text}) => { ${body} });`,
      `const ${all} = ${items}; for (let i = 0; i < ${all}.length; i++) { const ${item.text} = ${all}[i]; ${body} }`,
      `const ${all} = [...${items}]; while (${all}.length > 0) { const ${item.text} = ${all}.shift(); ${body} }`,
    ])
  const guard = draft.chance(0.4) ? `if (${condition(inner)}) ` : ''
  if (draft.chance(0.4))
    return [`let ${name} = 0; ${each(`${guard}${name} += ${number(inner)}`)}`, { text: name, shape: NUMBER }]
  const kept = value(inner)
  if (draft.chance(0.5))
    return [
      `let ${name}; ${each(`${guard}${name} = ${kept.text}`)}`,
      { text: name, shape: nullable(kept.shape) },
    ]
  const add = `${name}.${draft.pick(['push', 'unshift'])}(${kept.text})`
  return [`const ${name} = []; ${each(guard + add)}`, { text: name, shape: list(kept.shape) }]
}

/** Stores a value in a container through one name, and reads it through another. */
function container(scope: Scope): Statement {
  const { draft, deeper } = scope
  const { text, shape } = scope.row() ?? value(deeper)
  const [box, same] = [draft.name('box'), draft.name('same')]
  const holder: Term = { text: box, shape: record({ held: shape }) }
  const store = (): string => draft.declare('helper', '(box, held) => { box.held = held }')
  return draft.choose<Statement>(
    [2, () => [`const ${box} = {}; ${box}.held = ${text};`, holder]],
    [
      2,
      () => [
        `const ${box} = { held: 0 }, ${same} = ${alias(deeper, holder)}; ${same}.held = ${text};`,
        holder,
      ],
    ],
    [2, () => [`const ${box} = { held: 0 }, ${same} = ${box}; ${same}.held = ${text};`, holder]],
    [1, () => [`const ${box} = {}; ${store()}(${box}, ${text});`, holder]],
    [1, () => [`const ${box} = {}; Object.assign(${box}, { held: ${text} });`, holder]],
    [1, () => [`const ${box} = []; ${box}[0] = ${text};`, { text: box, shape: list(shape) }]],
    [1, () => [`const ${box} = [0, ${text}]; ${box}.reverse();`, { text: `${box}[0]`, shape }]],
    [1, () => [`const ${box} = [0, ${text}]; ${box}.shift();`, { text: `${box}[0]`, shape }]],
    [1, () => [`const ${box} = new Map(); ${box}.set(1, ${text});`, { text: `${box}.get(1)`, shape }]],
    [
      1,
      () => [`let ${box} = 0; const ${same} = () => ${box}; ${box} = ${text};`, { text: `${same}()`, shape }],
    ],
  )
}

function mutation(scope: Scope): Statement {
  const { draft, deeper } = scope
  const row = scope.row()
  const group = scope.find('list')
  if (group !== undefined && !group.shape.isNullable && draft.chance(0.7)) {
    const calls = ['reverse()', 'shift()', 'pop()', `sort(${comparator(deeper, group.shape.item)})`]
    return [`${group.text}.${draft.pick(calls)};`]
  }
  const pair = scope.find('tuple')
  if (pair !== undefined && !pair.shape.isNullable && draft.chance(0.4)) {
    const last = nullable(pair.shape.items.at(-1)!)
    // The row may now be first under every name of this array.
    const names = new Set(scope.terms.filter(({ shape }) => isSameShape(shape, pair.shape)))
    return [`${pair.text}.reverse();`, ...[...names].map(({ text }) => ({ text: `${text}[0]`, shape: last }))]
  }
  if (row === undefined) return declaration(scope)
  const field = scope.fieldOf(row.shape)
  const target = member(draft.chance(0.2) ? { ...row, text: alias(deeper, row) } : row, field)
  const replacement = (): string => like(deeper, row.shape.fields[field] ?? NUMBER)
  return [
    draft.choose(
      [4, () => `${target} = ${replacement()};`],
      [2, () => `if (${condition(deeper)}) ${target} = ${replacement()};`],
      [2, () => `${target} ${draft.pick(['??=', '||=', '&&='])} ${replacement()};`],
      [field !== 'big' && field !== 'at' && 1, () => draft.pick([`${target} -= 1;`, `${target}++;`])],
      [field !== 'at' && 2, () => `delete ${target};`],
      [1, () => `Object.assign(${row.text}, { [${literal(field)}]: ${replacement()} });`],
    ),
  ]
}

function statement(scope: Scope): Statement {
  const { draft, deeper } = scope
  return draft.choose<Statement>(
    [5, () => declaration(scope)],
    [3, () => assignments(scope)],
    [scope.find('list')?.shape.isNullable ? 0.7 : 4, () => loop(scope)],
    [0.3 + 2 * scope.odd, () => mutation(scope)],
    [2 * scope.odd, () => container(scope)],
    [4 * draft.impurity, () => [`${effect(deeper, () => simple(deeper).text)};`]],
    [
      0.1 * scope.odd,
      () => [`if (${condition(deeper)}) throw new RangeError(String(${simple(deeper).text}));`],
    ],
  )
}

/** A function with parameters of these shapes. The returned shape is that of the values that it returns or yields. */
export function generateFunction(
  draft: Draft,
  parameters: readonly Shape[],
  result: (scope: Scope) => Term,
  form?: 'async' | 'generator',
): Term {
  let scope = new Scope(draft)
  const patterns = parameters.map(shape => scope.pattern(shape))
  scope = scope.with(...patterns.flatMap(({ variables }) => variables))
  const isArrow = form !== 'generator' && draft.chance(0.85)
  const body: string[] = []
  if (!isArrow && draft.chance(0.3 * draft.oddness)) {
    const text = draft.name('argument')
    body.push(`const ${text} = arguments[0];`)
    scope = scope.with({ text, shape: parameters[0] ?? ANY })
  }
  for (let count = draft.pick([0, 0, 0, 0, 1, 1, 2]); count > 0; count--) {
    const [text, ...declared] = statement(scope)
    body.push(text)
    // Forgetting the other variables makes the result depend on this statement alone.
    scope = (
      declared.length > 0 && parameters.length === 1 && draft.chance(0.3) ? scope.outside : scope
    ).with(...declared)
  }
  const { text, shape } = result(scope)
  const exit = form === 'generator' ? 'yield' : 'return'
  if (draft.chance(form === 'generator' ? 0.5 : 0.08))
    body.push(
      `if (${condition(scope.deeper)}) ${exit} ${result === predicate ? draft.pick(['false', 'true']) : like(scope.deeper, shape)};`,
    )
  const head = `(${patterns.map(pattern => pattern.text).join(', ')})`
  const last = form === 'async' && draft.chance(0.5) ? `await ${text}` : text
  const block = `{ ${[...body, `${exit} ${last}`].join(' ')} }`
  const plain = isArrow
    ? `${head} => ${body.length === 0 ? last : block}`
    : `function${form === 'generator' ? '*' : ''} ${head} ${block}`
  const source = form === 'async' ? `async ${plain}` : plain
  return { text: draft.chance(0.1) ? draft.declare('fn', source) : source, shape }
}

export function predicate(scope: Scope): Term {
  return { text: condition(scope), shape: ANY }
}

export function numeric(scope: Scope): Term {
  return { text: number(scope), shape: NUMBER }
}

/** A function that merges a second value into the first, and keeps the shape of the first. */
export function reducer(draft: Draft, accumulated: Shape, element = accumulated): string {
  if (accumulated.kind === 'record' && accumulated === element && draft.chance(0.3)) {
    const field = new Scope(draft).fieldOf(accumulated)
    const [a, b] = ['a', 'b'].map(text => member({ text, shape: accumulated }, field))
    return `(a, b) => (${a} ${draft.pick(['>', '>=', '<'])} ${b} ? a : b)`
  }
  return generateFunction(draft, [accumulated, element], scope => ({
    text: like(scope, accumulated),
    shape: accumulated,
  })).text
}

/** The arguments of `aggregate` and its relatives. */
export interface Aggregation {
  zero: string
  add: string
  merge: string
  shape: Shape
}

export function aggregation(draft: Draft, element: Shape): Aggregation {
  const item = new Scope(draft).pattern(element)
  const scope = new Scope(draft).with(...item.variables)
  const sum = (): Aggregation => ({
    zero: '0',
    add: `(sum, ${item.text}) => sum + ${number(scope)}`,
    merge: '(a, b) => a + b',
    shape: NUMBER,
  })
  const collected = (): Aggregation => {
    const { text, shape } = value(scope.deeper)
    const add = draft.pick([`{ all.push(${text}); return all }`, `[...all, ${text}]`])
    const merge = draft.pick(['a.concat(b)', '[...a, ...b]', '{ a.push(...b); return a }'])
    return {
      zero: '[]',
      add: `(all, ${item.text}) => ${add}`,
      merge: `(a, b) => ${merge}`,
      shape: list(shape),
    }
  }
  const general = (): Aggregation => {
    const shape = record({ total: NUMBER, best: nullable(element) })
    const best = draft.pick(['sum.best ?? item', 'item'])
    const total = generateFunction(draft, [element], numeric).text
    const add = draft.pick([
      `({ total: sum.total + (${total})(item), best: ${best} })`,
      `{ sum.total += (${total})(item); sum.best = ${best}; return sum }`,
    ])
    return {
      zero: '{ total: 0, best: null }',
      add: `(sum, item) => ${add}`,
      merge: reducer(draft, shape),
      shape,
    }
  }
  return draft.pick([sum, collected, general])()
}
