import { hasCode } from '../../base/errors.ts'

const NO_SETUP = 'skip the setup: `mesh` is already connected, and replaces `sc` and `spark`'

/** Python syntax, with its TypeScript form. Each is a syntax error in TypeScript. */
const SYNTAX: readonly (readonly [RegExp, string])[] = [
  [/\blambda\s+\w[\w\s,]*:/, 'write `x => x + 1` for `lambda x: x + 1`'],
  [/^\s*def\s+\w+\s*\(/m, 'write `function f(x) { return x + 1 }` for `def f(x): return x + 1`'],
  [/^\s*(?:from|import)\s+pyspark\b/m, NO_SETUP],
  [/^\s*from\s+[\w.]+\s+import\b/m, "write `import { name } from 'module'` for `from module import name`"],
]

/** Names from Python and PySpark, with what to write instead. */
const NAMES = new Map([
  ['sc', "write `mesh` for `sc`, as in `await mesh.textFile('/path').count()`"],
  ['spark', "write `mesh` for `spark`, as in `await mesh.sql('select 1').collect()`"],
  ['SparkContext', NO_SETUP],
  ['SparkSession', NO_SETUP],
  ['True', 'write `true` for `True`'],
  ['False', 'write `false` for `False`'],
  ['None', 'write `null` for `None`'],
])

const STRINGS_AND_COMMENTS = /(["'`])(?:\\.|(?!\1)[^\\\n])*\1|\/\/.*/g

/** A hint for input that failed because it is Python. Input that ran gets none: `sc` may be the user's own variable. */
export function pythonHint(source: string, error: unknown): string | undefined {
  const advice = hasCode(error, 'SYNTAX_ERROR') ? syntaxAdvice(source) : NAMES.get(undefinedName(error))
  if (advice === undefined) return undefined
  return `This looks like Python. In TypeScript, ${advice}.\nSee docs/from-spark.md for PySpark and Shoal side by side.`
}

function syntaxAdvice(source: string): string | undefined {
  const code = source.replaceAll(STRINGS_AND_COMMENTS, "''")
  return SYNTAX.find(([pattern]) => pattern.test(code))?.[1]
}

/** The name that the error reports as undefined. A closure with such a name is refused before it runs. */
function undefinedName(error: unknown): string {
  if (hasCode(error, 'CLOSURE_REFUSED') && error.details.reason.startsWith('no variable'))
    return error.details.variable
  return error instanceof ReferenceError ? error.message.replace(/ is not defined$/, '') : ''
}
