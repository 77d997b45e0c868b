import { registerHooks } from 'node:module'

/** Planted errors in the analysis and in the optimizer's rules, which the generated programs must catch. */

export interface Mutant {
  name: string
  /** Relative to `src`. */
  file: string
  /**
   * Source text that occurs once in the file. The mutated expression is between « and », and stands
   * where a conditional expression needs no parentheses.
   */
  original: string
  mutated: string
  /** The search for a failing program starts here. `mutants-main.ts --search` finds such seeds. */
  seed: number
}

const ANALYZE = 'closure/analysis/analyze.ts'
const CONDITIONS = 'closure/analysis/conditions.ts'
const HEAP = 'closure/analysis/heap.ts'
const INTERPRETER = 'closure/analysis/interpreter.ts'
const LIBRARY = 'closure/analysis/library.ts'
const PASSED = 'closure/analysis/passed-fields.ts'
const DEMANDS = 'rdd/optimizer/demands.ts'
const RULES = 'rdd/optimizer/operator-rules.ts'
const SHUFFLES = 'rdd/optimizer/written-shuffles.ts'

export const MUTANTS: readonly Mutant[] = [
  {
    name: 'the test of a conditional reads nothing',
    file: INTERPRETER,
    original: '«valueOf(node.test)»',
    mutated: '[]',
    seed: 66,
  },
  {
    name: 'a conditional has only its first branch',
    file: INTERPRETER,
    original: '«[node.consequent, node.alternate]»',
    mutated: '[node.consequent]',
    seed: 66,
  },
  {
    name: 'a rest element is empty',
    file: INTERPRETER,
    original: '«heap.copy(rest, value)»',
    mutated: '[]',
    seed: 61,
  },
  {
    name: 'a field before a spread replaces that of the spread',
    file: INTERPRETER,
    original: '«i > lastSpread»',
    mutated: 'true',
    seed: 99,
  },
  {
    name: 'a getter reads nothing',
    file: INTERPRETER,
    original: "«property.kind !== 'init'»",
    mutated: 'false',
    seed: 979,
  },
  {
    name: 'one pass finds all values',
    file: ANALYZE,
    original: 'while («heap.hasChanged»)',
    mutated: 'false',
    seed: 11,
  },
  {
    name: 'a comparator reads nothing',
    file: LIBRARY,
    original: '«invoke(elements(), elements())»',
    mutated: '[]',
    seed: 194,
  },
  {
    name: 'Object.keys and its relatives read nothing',
    file: LIBRARY,
    original: 'FUNCTIONS.has(name) ? «heap.release(all)»',
    mutated: '[heap.data]',
    seed: 19,
  },
  {
    name: 'unknown code reads nothing',
    file: HEAP,
    original: "if («value.kind === 'input'») this.#exposeInput",
    mutated: 'false',
    seed: 4,
  },
  {
    name: 'a function that adds to an accumulator may lose calls',
    file: ANALYZE,
    original: '«hasEffects || accumulates || mutates || interpreter.throws»',
    mutated: 'hasEffects || mutates || interpreter.throws',
    seed: 540,
  },
  {
    name: 'a disjunction is treated as a conjunction',
    file: CONDITIONS,
    original: "«(node.operator === '&&') === truth»",
    mutated: 'true',
    seed: 35,
  },
  {
    name: 'a constant on the left keeps its operator',
    file: CONDITIONS,
    original: '[right, left, «swapped»]',
    mutated: 'written',
    seed: 221,
  },
  {
    name: 'a negation is ignored',
    file: CONDITIONS,
    original: 'this.#of(node.argument, frame, «!truth»)',
    mutated: 'truth',
    seed: 269,
  },
  {
    name: 'a cache holds pruned rows',
    file: DEMANDS,
    original: '«wholeFor(`the cache of ${name}`)»',
    mutated: 'each.need',
    seed: 32,
  },
  {
    name: 'an RDD serves only its last reader',
    file: DEMANDS,
    original: '«union(parent.need, each.demands[i]!)»',
    mutated: 'each.demands[i]!',
    seed: 40,
  },
  {
    name: 'a shuffle after side effects may run again',
    file: DEMANDS,
    original: '«unrepeatable !== undefined || isPinned»',
    mutated: 'false',
    seed: 11,
  },
  {
    name: 'the sides of a cogroup are swapped',
    file: RULES,
    original: 'part(part(need, 1), «side»)',
    mutated: '1 - side',
    seed: 150,
  },
  {
    name: 'a pruned shuffle serves actions that read other fields',
    file: SHUFFLES,
    original: '«last?.content === content»',
    mutated: 'last !== undefined',
    seed: 97,
  },
  {
    name: 'a function with side effects may lose calls',
    file: ANALYZE,
    original: 'const { hasEffects, accumulates, mutates } = «heap»',
    mutated: '{ accumulates: heap.accumulates, mutates: heap.mutates }',
    seed: 138,
  },
  {
    name: 'only the first item of a list is read',
    file: 'rdd/optimizer/selected-fields.ts',
    original: 'selectedParts(«elementNeed(need)»',
    mutated: "needAt(need, '0') ?? { kind: 'fields', fields: new Map() }",
    seed: 28,
  },
  {
    name: 'nested fields do not distinguish the versions of a shuffle',
    file: 'rdd/optimizer/pruned-nodes.ts',
    original: "[«rowSelection(pruning) ?? ''»",
    mutated: "pruning?.fields ?? ''",
    seed: 28,
  },
  {
    name: 'a struct without selected fields is not read',
    file: 'rdd/io/formats/parquet/unread-fields.ts',
    original: 'if («selected.length === 0»)',
    mutated: 'false',
    seed: 3,
  },
  {
    name: 'a repeated shuffle counts again',
    file: 'rdd/shared/shared-variables.ts',
    original: 'this.#mapTotals, «unoptimized»',
    mutated: 'shuffle',
    seed: 153,
  },
  {
    name: 'changing a broadcast is no side effect',
    file: HEAP,
    original: '«isShared || target === this.broadcast»',
    mutated: 'isShared',
    seed: 138,
  },
  {
    name: 'unknown code in a pure function returns arrays',
    file: HEAP,
    original: 'if («value === this.foreign && this.isInPure») return false',
    mutated: 'false',
    seed: 38,
  },
  {
    name: 'a map passes on the fields that it replaces',
    file: PASSED,
    original: '«[...assigned, ...spreads.map(spread => (spread === row ? name : undefined))]»',
    mutated: '[name]',
    seed: 1093,
  },
  {
    name: 'a map never drops a field',
    file: PASSED,
    original: '«acceptsUndefined(after) || after.field in Object.prototype»',
    mutated: 'false',
    seed: 173,
  },
  {
    name: 'startsWith is equality',
    file: 'rdd/plan/inputs/may-match.ts',
    original: '«String(min).slice(0, key.length) <= key && String(max) >= key»',
    mutated: 'min <= key && max >= key',
    seed: 13,
  },
]

/** Cached analyses would outlive the mutant that made them, so this keeps the cache empty. */
const NO_CACHE = { file: RULES, original: '«cachedBytes > CACHE.bytesMax»', mutated: 'true' }

const ACTIVE = 'shoal.test.mutant'
const SRC = new URL('../../../src/', import.meta.url).href

function planted(source: string, { file, original, mutated }: typeof NO_CACHE, condition: string): string {
  const parts = source.split(original.replaceAll(/[«»]/g, ''))
  if (parts.length !== 2)
    throw new Error(`${file} must contain this text once, so update its mutant: ${original}`)
  const [before, expression, after] = original.split(/[«»]/)
  return parts.join(`${before}${condition} ? (${mutated}) : (${expression})${after}`)
}

/** Rewrites the modules as they load, so that one process can try every mutant. Call it before importing from `src`. */
export function plantMutants(): void {
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      const mutants = MUTANTS.filter(({ file }) => url === SRC + file)
      if (mutants.length === 0) return loaded
      let source = typeof loaded.source === 'string' ? loaded.source : new TextDecoder().decode(loaded.source)
      if (url === SRC + NO_CACHE.file) source = planted(source, NO_CACHE, 'true')
      for (const mutant of mutants)
        source = planted(source, mutant, `globalThis[Symbol.for('${ACTIVE}')] === ${MUTANTS.indexOf(mutant)}`)
      return { ...loaded, source }
    },
  })
}

export function activate(mutant: Mutant | undefined): void {
  Reflect.set(globalThis, Symbol.for(ACTIVE), mutant && MUTANTS.indexOf(mutant))
}
