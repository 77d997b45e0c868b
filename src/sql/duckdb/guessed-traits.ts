import { PART_NUMBER, type QueryTraits } from '../../rdd/plan/fragment.ts'

const HOLISTIC =
  /^(?:list|array_agg|string_agg|group_concat|listagg|median|mad|mode|quantile(?:_cont|_disc)?|histogram|entropy|json_group_\w+)$/

/** Whether the state of an aggregate grows with its input. */
export function isHolistic(name: string): boolean {
  return HOLISTIC.test(name)
}

/** For a plan without traits. A name or a string may make it report one that the query lacks, which changes no result. */
export function guessedTraits(sql: string): QueryTraits {
  const code = sql.replaceAll(/'[^']*'|"[^"]*"(?!\()/g, '').toLowerCase()
  const called = code.match(/(?<!list_reduce\()\b\w+(?="?\()/g) ?? []
  return {
    readsPartNumber: sql.includes(PART_NUMBER),
    callsMax: /\bmax\b/i.test(sql),
    hasPivotFilter: false,
    hasWindow: /\bover \(/.test(code),
    hasJoin: /\bjoin\b/.test(code),
    holistic: [...new Set(called)].filter(isHolistic),
  }
}
