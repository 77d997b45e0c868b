import { cast } from '../values/value.ts'
import { rule, type Rule } from './rule.ts'

export const TIMES: readonly Rule[] = [rule('output', 'date | time | timestamp', (_, a) => cast(a, 'text'))]
