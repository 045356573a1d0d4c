"""One node that knows only the messages of dvv-full, as the manual describes them."""

from event_loop import Node


class Store(Node):
    def __init__(self):
        self.siblings = {}

    def count(self, key):
        return max((sibling["dot"][1] for sibling in self.siblings.get(key, [])), default=0)

    def on_get(self, request):
        key = request["key"]
        context = {self.name: self.count(key)} if key in self.siblings else {}
        self.reply(request, values=self.siblings.get(key, []), context=context)

    def on_put(self, request):
        key, context = request["key"], request["context"]
        dot = [self.name, self.count(key) + 1]
        unseen = [old for old in self.siblings.get(key, []) if old["dot"][1] > context.get(self.name, 0)]
        new = {"value": request["value"], "dot": dot, "deleted": request["type"] == "delete"}
        self.siblings[key] = [*unseen, new]
        self.reply(request, dot=dot, version_vector=context)

    on_resolve = on_delete = on_put


Store().run()
