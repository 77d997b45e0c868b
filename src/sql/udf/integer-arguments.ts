import { analyze } from '../../closure/analysis/analyze.ts'
import { LEVELS, type Origin } from '../../closure/analysis/values.ts'
import type { ArgumentPart, FragmentFunction } from '../../rdd/plan/fragment.ts'
import type { FrozenClosure } from '../../rdd/lineage/frozen-node.ts'
import { parseDeclaredType } from '../../rows/types/declared-types.ts'

/** Later arguments are not checked. `length` would leave out optional and rest parameters. */
const ARGUMENTS_MAX = 16

/**
 * Adds what a udf's tasks must know of its integers. Only they see the types of its arguments, so they check its uses.
 * @param fallback The option `integers`, if the udf has none of its own.
 */
export function withIntegers(
  udf: FragmentFunction & { fn: FrozenClosure },
  fallback: FragmentFunction['integers'],
): FragmentFunction & { fn: FrozenClosure } {
  const { integers = fallback } = udf
  if (integers === 'number') return { ...udf, integers }
  const mayDivide = integers === 'bigint' || parseDeclaredType(udf.name, udf.returns).kind === 'integer'
  const integerUses = analyze(
    { kind: 'closure', bytes: udf.fn.bytes, links: undefined, pure: [] },
    { arity: ARGUMENTS_MAX, level: LEVELS.own, areCapturesConstant: true },
  )
    .integerUses()
    .filter(({ kind }) => kind !== 'division' || !mayDivide)
    .map(({ kind, bigints, numbers, constant }) => ({
      kind,
      bigints: bigints.map(partOf),
      numbers: numbers.map(partOf),
      ...(constant !== undefined && { constant }),
    }))
  return integerUses.length === 0 ? udf : { ...udf, integerUses }
}

/** All items of a list have one type, so the first stands for any. */
function partOf({ argument, path }: Origin): ArgumentPart {
  return { argument, path: path.map(key => (typeof key === 'string' ? key : '0')) }
}
