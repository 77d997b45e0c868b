import { rule, type Rule } from './rule.ts'

export const ARRAYS: readonly Rule[] = [rule('unnest', 'array', (_, array) => array)]
