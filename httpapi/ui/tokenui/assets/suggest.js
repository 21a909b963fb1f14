// Proposes the next word of a filter. Only the server decides whether a filter is valid.

const wordPattern = /"(?:[^"\\]|\\.)*"?|`[^`]*`?|[()]|[=!<>]+|[^\s()=!<>"`]+/g;
const closedString = /^"(?:[^"\\]|\\.)*"$/;

const operatorHelp = {
  "==": "equals",
  "!=": "differs from",
  "<": "less than, or before",
  "<=": "at most",
  ">": "more than, or after",
  ">=": "at least",
  "contains": "has this part or element",
  "matches": "regular expression",
  "is empty": "has no value",
};

const valuesOfType = {
  boolean: ["true", "false"],
  duration: ['"1h"', '"24h"', '"30d"'],
  time: ['"1h"', '"24h"', '"30d"', '"yesterday"', '"today"', '"tomorrow"'],
};

const connectives = [
  { text: "and", help: "both conditions hold" },
  { text: "or", help: "at least one condition holds" },
];

// suggest returns the options for the end of text, and the offset from which they replace it.
// seen maps names of fields to values that the page shows.
export function suggest(text, fields, seen) {
  const words = text.match(wordPattern) ?? [];
  const last = words.at(-1) ?? "(";
  const typed = last !== "(" && text.endsWith(last) ? words.pop() : "";
  const start = text.length - typed.length;
  if (closedString.test(typed)) return { start, options: [] };

  const condition = words
    .slice(words.findLastIndex((word) => ["and", "or", "("].includes(word)) + 1)
    .filter((word) => word !== "not");
  const options = continuations(condition, fields, seen)
    .filter((option) => option.text.includes(typed) && option.text !== typed)
    .sort((a, b) => b.text.startsWith(typed) - a.text.startsWith(typed));
  if (options.length + condition.length === 0 && !findField(typed, fields)) {
    return { start, options: searchesFor(typed) };
  }
  return { start, options };
}

// continuations returns the options after the first words of a condition.
function continuations(condition, fields, seen) {
  const [first, operator] = condition;
  if (condition.length === 0) return fieldOptions(fields, seen);
  if (condition.length > 2) return connectives;
  if (operator === "in") return fieldOptions(fields.filter((f) => f.type === "list"), new Map());
  if (operator === "is") return [{ text: "empty" }];
  if (closedString.test(first)) return [{ text: "in", help: "is an element of" }];

  const field = findField(first, fields);
  if (!field) return [];
  if (!operator) return field.operators.map((text) => ({ text, help: operatorHelp[text] }));
  const known = field.name === "type" ? ["service", "batch"] : seen.get(first) ?? [];
  const values = valuesOfType[field.type] ?? known.map((value) => JSON.stringify(value));
  return values.map((text) => ({ text }));
}

function fieldOptions(fields, seen) {
  const keys = [...seen.keys()].filter((name) => name.startsWith("meta."));
  return [
    ...keys.map((text) => ({ text, help: "metadata value" })),
    ...fields.map(({ name, help }) => ({ text: name.replace("KEY", ""), help })),
  ];
}

function findField(word, fields) {
  const name = word.replace(/\..*/, ".KEY");
  return fields.find((field) => field.name === name || field.aliases?.includes(name));
}

// searchesFor turns a word that is no field into whole conditions.
function searchesFor(word) {
  if (!/^[\p{L}\d]/u.test(word) || word === "not") return [];
  return ["display_name", "accessor", "path", "policies"]
    .map((name) => ({ text: `${name} contains ${JSON.stringify(word)}` }));
}
