// Updates a part of the page in place. Nodes that remain keep their focus, selection and scroll
// position. Elements are matched by their id, or else by their order.

// morph makes current equal to fresh, from which it takes the new nodes.
export function morph(current, fresh) {
  if (current.isEqualNode(fresh)) return;
  if (current.nodeType !== Node.ELEMENT_NODE) {
    current.nodeValue = fresh.nodeValue;
  } else if (!current.matches("[data-keep], input:not([type=hidden]), select, textarea")) {
    morphAttributes(current, fresh);
    morphChildren(current, fresh);
  }
}

function morphAttributes(current, fresh) {
  for (const name of new Set([...current.getAttributeNames(), ...fresh.getAttributeNames()])) {
    if (name === "open" || name === "style") continue; // set by the user or by scripts
    const value = fresh.getAttribute(name);
    if (value === null) current.removeAttribute(name);
    else if (value !== current.getAttribute(name)) current.setAttribute(name, value);
  }
}

function morphChildren(current, fresh) {
  const unused = Map.groupBy(current.childNodes, keyOf);
  const children = [...fresh.childNodes].map((child) => {
    const match = unused.get(keyOf(child))?.shift();
    if (match) morph(match, child);
    return match ?? child;
  });
  for (const node of [...unused.values()].flat()) node.remove();
  arrange(current, children);
}

function keyOf(node) {
  return `${node.nodeName}#${node.getAttribute?.("id") ?? ""}`;
}

// arrange puts the children in order. Moving an element resets its state, so arrange leaves an
// attached element in place and detaches the misplaced nodes before it. A node with the focus or
// the selection is never detached.
function arrange(parent, children) {
  let next = parent.firstChild;
  for (const child of children) {
    const stays = child.parentNode === parent && child.nodeType === Node.ELEMENT_NODE;
    while (stays && next !== child && !inUse(next)) {
      next = next.nextSibling;
      next.previousSibling.remove();
    }
    if (child === next) next = next.nextSibling;
    else parent.insertBefore(child, next);
  }
}

function inUse(node) {
  return node.contains(document.activeElement) || node.contains(getSelection().anchorNode);
}
