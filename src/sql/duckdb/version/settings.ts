/** The settings with which DuckDB 2.0 speaks Shoal's dialect, which stored views and plans were written in. */
export const DIALECT_SETTINGS = {
  // Although it is documented for database files, it also selects the form of syntax trees.
  storage_compatibility_version: 'v1.5.0',
  // `x -> x + 1` would fail.
  lambda_syntax: 'enable_single_arrow',
  // `1 // 0` and `1 % 0` would fail instead of giving NULL.
  error_on_division_by_zero: 'false',
  // `'abc' ~ 'b'` would be true.
  regex_match_operator_semantics: 'full',
  // A column of NULLs would have a type of its own, instead of INTEGER.
  legacy_disable_null_type: 'true',
} as const
