import type { Draft } from './draft.ts'
import type { Scope } from './scope.ts'
import { ANY, literal, member, type ShapeOf, type Term } from './shapes.ts'

/** Indirect ways to reach a value or its fields. An analysis must follow each of them, or assume the worst. */

/** An expression whose value is the term's, or inherits or copies its fields. */
export function alias(scope: Scope, { text: value, shape }: Term): string {
  const { draft } = scope
  const helper = (text: string): string => draft.declare('helper', text)
  const isRow = shape.kind === 'record' && !shape.isNullable
  const identities = [
    () => `[${value}][0]`,
    () => `[0, ${value}].at(-1)`,
    () => `[...[${value}]].pop()`,
    () => `[[${value}]].flat()[0]`,
    () => `[0].concat([${value}])[1]`,
    () => `[0].map(() => ${value})[0]`,
    () => `[0].fill(${value})[0]`,
    () => `[0].reduce(kept => kept, ${value})`,
    () => `[${value}].map((_, index, all) => all[index])[0]`,
    () => `[0].map(function () { return this.held }, { held: ${value} })[0]`,
    () => `Array.from({ length: 1 }, () => ${value})[0]`,
    () => `({ held: ${value} }).held`,
    () => `({ held: 0, ...{ held: ${value} } }).held`,
    () => `({ held: ${value}, ...{} }).held`,
    () => `({ ['he' + 'ld']: ${value} }).held`,
    () => `({ held: ${value}, get same() { return this.held } }).same`,
    () => `({ held: ${value}, same() { return this.held } }).same()`,
    () => `Object.values({ held: ${value} })[0]`,
    () => `(0, ${value})`,
    () => `(null ?? ${value})`,
    () => `(${value} || ${value})`,
    () => `(1 && ${value})`,
    () => `(() => ${value})()`,
    () => `((first, second = first) => second)(${value})`,
    () => `(({ held = ${value} }) => held)({})`,
    () => `((...all) => all[1])(0, ${value})`,
    () => `((first, second) => second)(...[0, ${value}])`,
    () => `((_, held) => held)\`\${${value}}\``,
    () => `(function* (held) { yield held })(${value}).next().value`,
    () => `(held => { try { throw held } catch (caught) { return caught } })(${value})`,
    () => `(held => { try { return 0 } finally { return held } })(${value})`,
    () => `new Map([[1, ${value}]]).get(1)`,
    () => `[...new Set([${value}])][0]`,
    () => `${helper('held => held')}(${value})`,
    () => `${helper('held => () => held')}(${value})()`,
    () => `${helper('held => held')}.call(null, ${value})`,
    () => `${helper('((first, second) => second).bind(null, 0)')}(${value})`,
    () => `${helper('function () { return arguments[0] }')}(${value})`,
    () => `${helper('function (first) { return (() => arguments[1])() }')}(0, ${value})`,
    () => `${helper('function () { return this }')}.call(${value})`,
    () => `${helper('function down(n, a, b) { return n === 0 ? a : down(n - 1, b, a) }')}(3, 0, ${value})`,
    () => `${helper('(call, held) => call(held)')}(held => held, ${value})`,
    () => `${helper('{ pass(held) { return this.same(held) }, same: held => held }')}.pass(${value})`,
    () => `new ${helper('class { constructor(held) { this.held = held } }')}(${value}).held`,
    () => `${helper('(box, held) => { box.held = held; return box }')}({}, ${value}).held`,
  ]
  const copies = [
    () => `({ ...${value} })`,
    () => `(({ ...all }) => all)(${value})`,
    () => `({ __proto__: ${value} })`,
    () => `Object(${value})`,
    () => `${value}.valueOf()`,
    () => `Object.create(Object(${value}))`,
    () => `Object.assign({}, ${value})`,
    () => `Object.assign(${value}, {})`,
    () => `Object.freeze({ ...${value} })`,
    () => `Object.fromEntries(Object.entries(${value}))`,
    () => `structuredClone(${value})`,
  ]
  return draft.pick(isRow && draft.chance(0.25) ? copies : identities)()
}

/** A scalar that depends on the row's fields, or on which fields it has, without a plain property access. */
export function observation(scope: Scope, row: Term<ShapeOf<'record'>>): string {
  const { draft } = scope
  const { text } = row
  const field = scope.fieldOf(row.shape)
  const [name, other] = [literal(field), literal(scope.fieldOf(row.shape))]
  const own = member({ text: 'this', shape: ANY }, field)
  const helper = (source: string): string => draft.declare('helper', source)
  return draft.pick([
    () => `(${name} in ${text})`,
    () => `Object.hasOwn(${text}, ${name})`,
    () => `${text}.hasOwnProperty(${name})`,
    () => `${text}.propertyIsEnumerable(${name})`,
    () => `Reflect.get(Object(${text}), ${name})`,
    () => `Object.keys(${text}).length`,
    () => `Object.keys({ ...${text} }).join()`,
    () => `Object.values(${text}).filter(value => value === null).length`,
    () => `Object.entries(${text})[${draft.integer(0, 3)}]?.[0]`,
    () => `JSON.stringify(${text}, (_, value) => (typeof value === 'bigint' ? 0 : value)).length`,
    () => `JSON.stringify(${text}, ['id', 'key', 'name'])`,
    () => `JSON.stringify({ ...${text}, toJSON() { return String(${own}) } })`,
    () => `(held => { let count = 0; for (const name in held) count += name.length; return count })(${text})`,
    () => `${text}[${scope.read(row).text} ? ${name} : ${other}]`,
    () => `${text}[${scope.read(row).text}]`,
    () => `${text}[${name} + '']`,
    () => `${text}[\`\${${name}}\`]`,
    () => `${text}[[${name}]]`,
    () => `${text}[{ toString: () => ${name} }]`,
    () => `${text}[${draft.declare('names', `{ first: ${name} }`)}.first]`,
    () => `${text}[${draft.declare('names', `{ get first() { return ${name} } }`)}.first]`,
    () => `${draft.declare('names', `[${name}, ${other}]`)}.map(name => String(${text}[name])).join()`,
    () => `(name => { name = ${other}; return ${text}[name] })(${name})`,
    () => `${helper('(held, name) => held[name]')}(${text}, ${name})`,
    () => `${helper(`(held, name = ${name}) => held[name]`)}(${text})`,
    () => `${helper(`(name => held => held[name])(${name})`)}(${text})`,
    () => `${helper(`function () { return ${own} }`)}.call(${text})`,
    () => `${helper(`function () { return arguments[0][${name}] }`)}.apply(null, [${text}])`,
    () =>
      `${helper(`function at(held, n) { return n ? at({ ...held }, n - 1) : held[${name}] }`)}(${text}, 2)`,
    () =>
      `new ${helper(`class { constructor(row) { Object.assign(this, row) } get it() { return ${own} } }`)}(${text}).it`,
    () => `${helper(`class { static of(held) { return held[${name}] } }`)}.of(${text})`,
    () => `${helper(`new Map([[1, held => held[${name}]]])`)}.get(1)(${text})`,
    () => `${helper(`{ String: held => held[${name}] }`)}.String(${text})`,
    () => `(Number => Number(${text}))(held => held[${name}])`,
    () => `({ ...${text}, get it() { return ${own} } }).it`,
    () => `({ ...${text}, it() { return ${own} } }).it()`,
    () =>
      `({ set it(held) { this.seen = held[${name}] }, put(held) { this.it = held; return this.seen } }).put(${text})`,
    () => `({ map: call => ${text}[${name}] }).map(held => held)`,
    () => `\`\${{ ...${text}, toString() { return String(${own}) } }}\``,
    () => `(+{ ...${text}, valueOf() { return Number(${own}) } })`,
    () => `String([${text}])`,
    () => `(typeof ${text})`,
    () => `(${text} instanceof Object)`,
    () => `(${text} === ${scope.row()?.text})`,
  ])()
}

/** Calls a helper that is pure and declared so, although the analysis cannot prove it. */
export function pureCall(scope: Scope, row: Term<ShapeOf<'record'>>): string {
  const { draft } = scope
  const given = { text: 'given', shape: row.shape }
  const inner = scope.outside.with(given)
  const body = draft.pick([
    () => observation(inner, given),
    () => inner.read({ ...given, text: `(${alias(inner, { ...given, text: '({ ...given })' })})` }).text,
    () => `Reflect.apply(String, null, [${inner.read(given).text}]).trim()`,
    () =>
      `Reflect.get([{ map: get => ${inner.read({ ...given, text: 'get()' }).text} }], 0).map(() => given)`,
  ])()
  return `${draft.declare('helper', `pure(given => ${body})`)}(${row.text})`
}

const sharedState = (draft: Draft): string => draft.shared('state', "{ count: 0, name: 'id' }")

/** A variable or property that looks like a constant, but that other functions may increment. */
export function sharedCount(draft: Draft): string {
  return draft.chance(0.6) ? `${sharedState(draft)}.count` : draft.shared('counter', '0', 'let')
}

/** An expression with a side effect, or with a value that differs between calls. */
export function effect(scope: Scope, operand: () => string): string {
  const { draft } = scope
  const state = (): string => sharedState(draft)
  const row = scope.row()
  return draft.choose(
    [6, () => 'calls.add(1)'],
    [2, () => `${draft.declare('helper', '() => calls.add(1)')}()`],
    [1, () => `${draft.declare('meter', '{ get next() { calls.add(1); return 1 } }')}.next`],
    [1, () => `(+${draft.declare('meter', '{ valueOf() { calls.add(1); return 1 } }')})`],
    [3, () => `log.add(${operand()})`],
    [row !== undefined && 0.5, () => `log.add({ ...${row!.text} })`],
    [2, () => `tally.add(String(${operand()}))`],
    // A job that only writes to a broadcast is refused.
    [1, () => `Boolean(${draft.declare('shared', 'mesh.broadcast([])')}.value.push(1))`],
    [1, () => `${draft.declare('shared', 'mesh.broadcast(/./g)')}.value.test('ab')`],
    [4, () => 'Math.random()'],
    [1, () => `${draft.declare('helper', '() => Math.floor(Math.random() * 4)')}()`],
    [5, () => `(++${sharedCount(draft)})`],
    [1, () => `${draft.declare('pattern', '/./g')}.test('ab')`],
    [1, () => `${draft.declare('queue', '[3, 1, 2]')}.${draft.pick(['pop()', 'reverse()[0]', 'push(1)'])}`],
    [1, () => `${draft.shared('seen', 'new Set()')}.add(${operand()}).size`],
    [row !== undefined && 2, () => `(${state()}.last = ${row!.text}, 0)`],
    [
      2,
      () =>
        member({ text: `${state()}.last`, shape: { ...ANY, isNullable: true } }, draft.pick(['id', 'name'])),
    ],
    [1, () => `(${state()}.name = ${literal(draft.pick(['key', 'amount', 'flag']))})`],
    [row !== undefined && 1, () => `${row!.text}[${state()}.name]`],
  )
}
