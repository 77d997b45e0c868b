/** Input lines and the value of the last one, for both the REPL and notebooks. `later(value)` resolves to the value. */
export const SNIPPET_CASES: [claim: string, lines: string[], value: unknown][] = [
  ['const may be declared again', ['const a: number = 1', 'const a = 2', 'a'], 2],
  [
    'redeclaring a let without an initializer resets it to undefined',
    ['let a = 1', 'let a: string | undefined', 'typeof a'],
    'undefined',
  ],
  [
    'a class may be declared again',
    ['class A { x = 1 }', 'class A { y = 2 }', 'Object.keys(new A())[0]'],
    'y',
  ],
  [
    'a function can use variables of earlier inputs',
    ['const k = 3', 'function f(n: number) { return n * k }', 'f(2)'],
    6,
  ],
  ['await works inside an expression', ['(await later(20)) + (await later(22))'], 42],
  ['a parenthesized await returns its value', ['(await later(5))'], 5],
  [
    'a final parenthesized expression after an await is the result',
    ['const x = await later(1); ({ x }).x ;'],
    1,
  ],
  [
    'a parenthesized object after an await is valid input',
    ['const x = await later(1)\n;({ x }) // both', 'x'],
    1,
  ],
  ['variables declared in an input with await persist', ['const a = await later(1), b = 2', 'a + b'], 3],
  ['destructured variables in an input with await persist', ['const { a, b: [c, ...d], e = 5 } = await later({ a: 1, b: [2, 3, 4] })', '[a, c, ...d, e].join()'], '1,2,3,4,5'], // prettier-ignore
  ['functions and classes declared in an input with await persist', ['await later(1); function f() { return 1 } class B { x = 2 }', 'f() + new B().x'], 3], // prettier-ignore
  [
    'for await works at the top level',
    ['let sum = 0', 'for await (const n of [later(1), 2]) sum += n', 'sum'],
    3,
  ],
  [
    'an await inside a function is not treated as top-level',
    ['const f = async () => await later(7)', 'await f()'],
    7,
  ],
  [
    'default and renamed imports persist',
    ['import path, { basename as base } from "node:path"', 'base("/a/b") + path.sep'],
    'b/',
  ],
  ['a namespace import persists', ['import * as path from "node:path"', 'path.basename("/a/b")'], 'b'],
  [
    'type declarations are accepted and ignored',
    ['interface A { x: number }', 'type B = A | string', '1 as unknown as B'],
    1,
  ],
  ['an input that starts with an object literal is an expression', ['{ a: 1, b: 2 }.b'], 2],
  ['a block returns the value of its last expression', ['{ const a = 1; a + 1 }'], 2],
  ['functions are hoisted in an input with await', ['function f() { return g() }\nconst a = await later(f())\nfunction g() { return 4 }', 'a + g()'], 8], // prettier-ignore
  ['existing callers use the new version of a redeclared function', ['await 1\nfunction f() { return g() }\nfunction g() { return 1 }', 'function g() { return 2 }', 'f()'], 2], // prettier-ignore
  ['a bracket on the line after a class starts a new statement', ['class A {}\n[1, 2].length'], 2],
  ['await can be nested in await and in loops', ['let n = 0; for await (const a of [1, 2]) n += await later(await a)', 'n'], 3], // prettier-ignore
  ['import attributes are supported', ['import manifest from "./package.json" with { type: "json" }', 'manifest.name'], 'shoal'], // prettier-ignore
  ['generic arrow functions are supported', ['const id = <T>(x: T): T => x', 'id<string>("x")'], 'x'],
  ['a recursive call uses the function that is currently assigned to the name', ['function down(n) { return n === 0 ? 0 : down(n - 1) }', 'const inner = down; down = n => 1 + inner(n)', 'down(2) + inner.name'], '3down'], // prettier-ignore
  ['redeclaring a var without an initializer keeps its value', ['var v = 1', 'var v', 'v'], 1],
  ['a hoisted function can read a `using` variable of the same input', ['using open = { [Symbol.dispose]() {}, n: 2 }\nconst URLPattern = twice()\nfunction twice() { return open.n * 2 }', 'URLPattern'], 4], // prettier-ignore
  ['exported declarations persist like ordinary ones', ['export const a: number = 1, { b } = { b: 2 }\nexport async function f() { return 3 }\nexport abstract class C { c = 4 }', 'a + b + await f() + new C().c'], 10], // prettier-ignore
  ['a named default export declares its name', ['export default function main() { return 1 }', 'export default class D { d = 2 }', 'main() + new D().d'], 3], // prettier-ignore
  ['an anonymous default export is evaluated as an expression', ['export default async function () {}\n[1]', 'export default class {}', 'export default { a: 1 };', 'export default (1, await later(2))'], 2], // prettier-ignore
  [
    'export lists are accepted and ignored',
    ['const a = 5', 'export { a, a as b, a as default }', 'export {}', 'a'],
    5,
  ],
  ['re-exports declare nothing', ['const sep = 1', 'export { sep, join as j } from "node:path"; export * from "node:os"; export * as os from "node:os"', 'sep'], 1], // prettier-ignore
  ['type exports are accepted and ignored', ['export type T = 1\nexport interface I {}\nexport type { T as U }\nexport type * from "./none.ts"\nexport declare const d: T\nexport default interface J {}\n7'], 7], // prettier-ignore
  ['type imports are ignored, with or without the type keyword', ['import type { A } from "./none.ts"\nimport { type B, Unknown, EOL } from "node:os"\nconst eol: Unknown = EOL', 'eol'], '\n'], // prettier-ignore
  [
    'a default import can be combined with a namespace import',
    ['import one, * as all from "node:path"', 'all.default === one'],
    true,
  ],
]
