import { type DumpReport, type SqlToken, unquote } from "../dump.ts";

const isBuiltIn = (locale: string): boolean => /^(C|POSIX|C\.UTF-?8|PG_UNICODE_FAST)$/i.test(locale);
const toInstalledLocale = (locale: string): string => (/^(C|POSIX)$/.test(locale) ? "C" : "C.UTF-8");

/**
 * Chooses the locale for a dump's CREATE DATABASE statement. Languages use ICU, which comes with PostgreSQL. A libc
 * locale would have to be generated on every server that ever holds the database or restores its backup.
 *
 * @returns LC_COLLATE, LC_CTYPE and any ICU locale, separated by spaces; undefined if the statement has no locale
 */
export function chooseLocale(code: SqlToken[], { warnings }: DumpReport): string | undefined {
  const tokens = code.slice(3).filter(({ text }) => text !== "=");
  const readOption = (name: string): string | undefined => {
    const value = tokens.find((_, at) => tokens[at - 1]?.text.toUpperCase() === name);
    return value && unquote(value);
  };
  const encoding = readOption("ENCODING") ?? "UTF8";
  if (!/^UTF-?8$/i.test(encoding)) warnings.add(`the database's encoding changes from ${encoding} to UTF8.`);
  if (readOption("ICU_RULES")) warnings.add("the database's ICU_RULES are not imported, so its sort order changes.");

  const locale =
    readOption("ICU_LOCALE") ?? readOption("BUILTIN_LOCALE") ?? readOption("LC_COLLATE") ?? readOption("LOCALE");
  if (locale === undefined) return undefined;
  if (isBuiltIn(locale)) return `${toInstalledLocale(locale)} ${toInstalledLocale(readOption("LC_CTYPE") ?? locale)}`;
  if (readOption("LOCALE_PROVIDER")?.toLowerCase() === "icu" && /^[\w@=;.-]+$/.test(locale))
    return `C.UTF-8 C.UTF-8 ${locale}`;
  const language = /^[a-z]{2,3}([_-][A-Z]{2})?\b/.exec(locale)?.[0].replace("_", "-");
  warnings.add(
    language
      ? `the locale ${locale} becomes ICU's ${language}, which may sort spaces and punctuation differently.`
      : `the locale ${locale} becomes ICU's language-neutral order. To choose a language, set LOCALE in the dump's CREATE DATABASE to a name such as sv_SE.`,
  );
  return `C.UTF-8 C.UTF-8 ${language ?? "und"}`;
}
