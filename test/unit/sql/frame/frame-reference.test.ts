import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { DataFrame, Expr } from '../../../../src/index.ts'
import * as functions from '../../../../src/sql/frame/columns/functions.ts'

/** The doc comments of DataFrames are their reference. test/e2e/docs/examples.slow.test.ts runs their examples. */

/** A doc comment, and the name of its method or function. */
const DOCUMENTED = /\/\*\*((?:(?!\*\/)[^])*)\*\/\n(?: {2}(?:async )?|export function )(\w+)[<(]/g

const methodsOf = type => Object.getOwnPropertyNames(type.prototype).filter(name => name !== 'constructor')

test.each([
  ['api/data-frame.ts', methodsOf(DataFrame)],
  ['frame/columns/expr.ts', methodsOf(Expr)],
  ['frame/columns/functions.ts', Object.keys(functions)],
])('everything public in %s has an example that calls it', (path, names) => {
  const source = readFileSync(new URL(`../../../../src/sql/${path}`, import.meta.url), 'utf8')
  const shown = [...source.matchAll(DOCUMENTED)]
    .filter(([, comment, name]) => comment.split('@example')[1]?.includes(`${name}(`))
    .map(([, , name]) => name)
  expect(names.length).toBeGreaterThan(10)
  expect(names.filter(name => !shown.includes(name))).toEqual([])
})
